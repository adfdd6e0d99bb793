package spec

import "github.com/coord-kv/coord/internal/protocol/opjson"

// What the small recipes have in common: each thing has a name, and is a node in the directory of its recipe.

// Named names something that a recipe keeps.
type Named struct {
	Name string `json:"name" path:"id" required:"true" doc:"the name, one segment of a path"`
}

// Called returns the name.
func (n Named) Called() string { return n.Name }

// Names is a page of names. The response of each recipe has the same fields as this one, under the name of the recipe.
type Names struct {
	Names []string `json:"names"`
	Next  string   `json:"next,omitempty" doc:"there are more names: send this as after"`
	Omitted
}

// Omitted is part of a listing that has only what the caller may read.
type Omitted struct {
	Hidden int `json:"hidden,omitempty" doc:"number of entries that are left out because the caller may not read them"`
}

// DeletedName confirms that something was deleted.
type DeletedName struct {
	Name    string `json:"name"`
	Deleted bool   `json:"deleted" enum:"true"`
}

// Data is the body of a request whose body is bytes.
type Data struct{ Bytes []byte }

// Body returns where to put the body. Structures that embed Data implement it.
func (d *Data) Body() *[]byte { return &d.Bytes }

// Value is data: text, or bytes that are not.
type Value struct {
	Data   *string `json:"data,omitempty" doc:"the data, if it is text"`
	Base64 []byte  `json:"data_base64,omitempty" doc:"the data, if it isn't text"`
}

// NewValue returns the value of data.
func NewValue(data []byte) Value {
	if !opjson.IsText(data) {
		return Value{Base64: data}
	}
	text := string(data)
	return Value{Data: &text}
}

// Bytes returns the data; nil if there is none.
func (v *Value) Bytes() []byte {
	if v.Data != nil {
		return []byte(*v.Data)
	}
	return v.Base64
}
