package ctl

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

func TestInterruptWhileReadingStandardInput(t *testing.T) {
	for _, command := range []string{"apply -f -", "snapshot restore -", "snapshot inspect -"} {
		inBubble(t, func(t *testing.T) {
			stdin, writer := io.Pipe()
			defer writer.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			r := &run{ctx: ctx, stdin: stdin}
			r.do(t, strings.Fields("--addr "+dead(t)+" "+command)...).want(t, 1, "", "lookupctl: interrupted\n")
		})
	}
}
