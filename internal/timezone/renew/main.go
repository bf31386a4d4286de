// Command renew replaces the built-in time zone rules: renew ZIP FOLDER. tools/zones.sh runs it.
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/harepost/harepost/internal/timezone"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: renew ZIP FOLDER")
	}
	version, err := timezone.Renew(os.Args[1], os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(os.Args[1], "has release", version)
}
