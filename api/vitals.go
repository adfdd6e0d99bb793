package api

import (
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend/vitals"
)

func (c *call) showVitals(*spec.None) error {
	if err := c.s.frontend.Scrapes.Take(c.who.Client, 1); err != nil { // it costs as much as a scrape
		return err
	}
	defer c.s.frontend.Scrapes.Give(c.who.Client, 1)
	if c.s.examine != nil {
		c.s.examine(c.r.Context())
	}
	c.respondJSON(spec.ShowVitals.Status, c.s.vitals.Report(c.who.Auth))
	return nil
}

func (c *call) showLog(*spec.None) error {
	c.respondText(spec.ShowLog.Status, vitals.RecentLog(c.s.log))
	return nil
}
