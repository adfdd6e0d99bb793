package endpoint

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"localhost":              "http://localhost:7070",
		" 10.0.0.1:80 ":          "http://10.0.0.1:80",
		"http://a.example/":      "http://a.example:7070",
		"https://a.example:7443": "https://a.example:7443",
		"http://a//":             "http://a:7070",
		"http://a:80/b c/d/":     "http://a:80/b%20c/d",
		"http://[::1]:7071":      "http://[::1]:7071",
	} {
		if e, err := Parse(text, false); err != nil || e.String() != want {
			t.Errorf("%q is %s, %v", text, e, err)
		}
	}
	for _, text := range []string{
		"", " ", "a b", "ws://a", "http://", "http://:7070", "http://a/v1", "http://a/v1/nodes", "http://a/b/ui/", "10.0.0.0/8",
		"http://a/b/v1/nodes/c", "http://a//v1/nodes", "http://http://a", "http://a/,http://b/", "http://a/:7070", "http://a/b/..",
		"http://a?x", "http://a#x", "http://u:p@a", "http://a:0", "a:65536", "\x7f",
	} {
		if e, err := Parse(text, false); err == nil {
			t.Errorf("%q is %s", text, e)
		}
	}
	if e, err := Parse("a:1", true); err != nil || e.String() != "https://a:1" {
		t.Errorf("with TLS, a:1 is %s, %v", e, err)
	}
}

func TestCheckScheme(t *testing.T) {
	for text, refused := range map[string]bool{
		"n1": true, "10.0.0.1:7070": true, "[fe80::1]": true, "localhost.example": true, "127.0.0.1.example": true,
		"http://n1": false, "https://n1": false, "unix:/run/admin.sock": false,
		"LOCALHOST:1": false, "127.1.2.3": false, "[::1]:7070": false, "0.0.0.0": false,
	} {
		if err := CheckScheme(text); (err != nil) != refused {
			t.Errorf("CheckScheme(%q) = %v, want a refusal: %t", text, err, refused)
		}
	}
}
