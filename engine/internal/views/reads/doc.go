// Package reads looks up and lists deliveries. It combines a delivery's stored rows with the reason
// why it is waiting, and decrypts the result.
package reads
