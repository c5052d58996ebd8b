package docvalue

// Value decodes one value in typed JSON, which the product reads only inside a Script.
func (d Decoder) Value(data []byte) (*Node, error) {
	v, err := parseJSON(data)
	if err != nil {
		return nil, err
	}
	return d.node(v)
}
