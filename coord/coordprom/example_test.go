package coordprom_test

import (
	"log"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordprom"
)

func Example() {
	histograms := coordprom.NewHistograms()
	client, err := coord.New(coord.WithEnvironment(), coord.WithTrace(histograms.Trace))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	prometheus.MustRegister(coordprom.New(client), histograms)
}
