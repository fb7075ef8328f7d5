package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"time"
)

// simulateVisitors sends the shop 100 requests a second from 5,000 users, until ctx ends.
func simulateVisitors(ctx context.Context, shopURL string) {
	for range time.Tick(10 * time.Millisecond) {
		err := visit(fmt.Sprintf("%s/checkout?user=visitor-%d", shopURL, rand.IntN(5000)))
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			log.Println(err)
		}
	}
}

func visit(url string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, response.Body)
	return errors.Join(err, response.Body.Close())
}
