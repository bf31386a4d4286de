module github.com/harepost/harepost/test/svix-clients

go 1.27.0

replace github.com/harepost/harepost => ../..

require (
	github.com/harepost/harepost v0.0.0
	github.com/standard-webhooks/standard-webhooks/libraries v1.4.2
	github.com/svix/svix-webhooks v1.99.1
)

require (
	github.com/google/uuid v1.6.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/jackc/pgx/v5 v5.14.1 // indirect
	github.com/miekg/dns v1.1.76 // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
)
