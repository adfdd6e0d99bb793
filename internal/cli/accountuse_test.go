package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
)

// addBusyShop adds the account shop with eight leases.
func (d *drill) addBusyShop() (token string) {
	token = strings.TrimSpace(d.must("coord accounts add shop"))
	for range 8 {
		d.leaseOf(token)
	}
	return token
}

func (d *drill) findsAccountLimits() {
	shop := d.addBusyShop()
	d.must("coord accounts set shop --sessions 11")
	d.findsNothing()
	d.must("coord accounts set shop --sessions 10")
	d.finds(2, "[account-limit] the account shop uses 80 % of its sessions limit (8 of 10);\ncoord accounts set shop --sessions 20\ncoord sessions close ID --kill\nproblems: 1")
	d.lacks("curl n1:7070/v1/cluster/vitals", "shop")
	d.lacks("curl n1:7070/metrics", "shop")

	for _, endpoint := range []string{"http://n1:7070", "http://n2:7070", "http://n2:7070", "http://n3:7070"} {
		client, err := coord.Dial(d.Context(), d.dialer(), coord.WithEndpoints(endpoint), coord.WithToken(shop))
		d.check(err)
		defer client.Close()
	}
	d.shows(d.shell("coord accounts set shop --sessions 0 --connections 1 -q"), "WARNING: shop uses 200 % of its connections limit")
	d.finds(2, "connections limit (2 of 1) at n2\n--connections 4\nproblems: 1")
	d.shows(d.shell("coord accounts ls -e http://n1:7070"), "shop…1 of 1\nof the member that responded")
	d.shows(d.shell("coord accounts ls -e http://n1:7070,http://n2:7070,http://n4:7070"), "shop…2 of 1\nbusiest endpoint; unknown at …n4:7070")

	d.must("coord accounts set shop --connections 0")
	time.Sleep(time.Second)
}

func TestTeamSeesOnlyItsOwnLimits(t *testing.T) {
	_, shop := closeCluster(t)
	other := outputOf(t, "accounts add other")
	outputOf(t, "accounts set shop --sessions 1 --rate 50")
	if got := outputOf(t, "accounts ls"); !strings.Contains(got, "\nshop   no     50    first   0 of 1") {
		t.Errorf("accounts ls: got %q, want the use after the tokens", got)
	}

	t.Setenv("COORD_TOKEN", shop)
	outputOf(t, "leases grant --ttl 1h")
	for token, want := range map[string]bool{shop: true, other: false} {
		t.Setenv("COORD_TOKEN", token)
		for _, line := range []string{"whoami", "doctor"} {
			got := execute(t.Context(), "", line)
			if strings.Contains(got.out+got.err, "shop uses 100 % of its sessions limit (1 of 1)") != want {
				t.Errorf("%s: got %s, want a warning about shop: %t", line, got.show(), want)
			}
		}
	}
}
