// Package harness holds what the benchmark programs share: running commands, calling a server, and selecting and summarizing measurements.
package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// ErrOutsideLimit reports a valid measurement that is beyond its limit.
var ErrOutsideLimit = errors.New("is outside the limit")

// ExitOutsideLimit is the exit code of a program that has printed all its measurements, of which at least one is outside its limit.
const ExitOutsideLimit = 3

// Exit prints the error and ends the program.
func Exit(err error) {
	fmt.Fprintln(os.Stderr, err)
	if errors.Is(err, ErrOutsideLimit) {
		os.Exit(ExitOutsideLimit)
	}
	os.Exit(1)
}

// Output runs a command and returns its output without the final line breaks, even if it fails. An error includes everything that the
// command wrote.
func Output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimRight(string(out), "\n"), err
}

// Request sends a JSON request to the HTTP API and returns the body of the response. Any status other than 2xx is an error.
func Request(ctx context.Context, method, url, token, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	result, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s: %s", request.URL.Path, response.Status, result)
	}
	return string(result), errors.Join(err, response.Body.Close())
}

// Choose splits a comma-separated list of known names. An empty list selects all. noun names an item in the error.
func Choose(noun, list string, known []string) ([]string, error) {
	if list == "" {
		return known, nil
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("invalid %s %q: expected one of %s", noun, name, strings.Join(known, ", "))
		}
	}
	return names, nil
}

// Median returns the middle sample, or the higher of the two middle ones. samples must not be empty.
func Median(samples []float64) float64 { return slices.Sorted(slices.Values(samples))[len(samples)/2] }
