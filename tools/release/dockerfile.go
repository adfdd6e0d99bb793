package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// imageConfig returns the settings of a Dockerfile's last stage, so that docker build and a release give the same
// behaviour. It supports only the forms that coord's Dockerfile uses.
func imageConfig(dockerfile string) (c v1.Config, err error) {
	c.ExposedPorts, c.Volumes = map[string]struct{}{}, map[string]struct{}{}
	for line := range strings.Lines(dockerfile[strings.LastIndex(dockerfile, "\nFROM ")+1:]) {
		line = strings.TrimSpace(line)
		switch word, rest, _ := strings.Cut(line, " "); {
		case line == "", line[0] == '#', word == "FROM", line == "COPY --from=build /out/ /":
		case word == "USER":
			c.User = rest
		case word == "STOPSIGNAL":
			c.StopSignal = rest
		case word == "VOLUME" && rest+"/" == "/"+imageVolume:
			c.Volumes[rest] = struct{}{}
		case word == "ENV" && !strings.ContainsAny(rest, ` "'$\`):
			c.Env = append(c.Env, rest)
		case word == "EXPOSE" && !strings.Contains(rest, "/"):
			for port := range strings.FieldsSeq(rest) {
				c.ExposedPorts[port+"/tcp"] = struct{}{}
			}
		case word == "ENTRYPOINT":
			err = json.Unmarshal([]byte(rest), &c.Entrypoint)
		case word == "CMD":
			err = json.Unmarshal([]byte(rest), &c.Cmd)
		case word == "HEALTHCHECK":
			c.Healthcheck, err = healthCheck(rest)
		default:
			err = errors.New("tools/release/dockerfile.go doesn't support this form")
		}
		if err != nil {
			return c, fmt.Errorf("couldn't read %q in the Dockerfile: %w", line, err)
		}
	}
	return c, nil
}

func healthCheck(text string) (*v1.HealthConfig, error) {
	var h v1.HealthConfig
	var flags flag.FlagSet
	flags.DurationVar(&h.Interval, "interval", 0, "")
	flags.DurationVar(&h.Timeout, "timeout", 0, "")
	flags.IntVar(&h.Retries, "retries", 0, "")
	flags.DurationVar(&h.StartPeriod, "start-period", 0, "")
	options, command, _ := strings.Cut(text, "CMD ")
	err := errors.Join(flags.Parse(strings.Fields(options)), json.Unmarshal([]byte(command), &h.Test))
	h.Test = append([]string{"CMD"}, h.Test...)
	return &h, err
}
