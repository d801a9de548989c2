module example.org/concordat.git/participant-sdk/go/franz

go 1.27

replace example.org/concordat.git/participant-sdk/go => ../

require (
	example.org/concordat.git/participant-sdk/go v0.10.0
	github.com/twmb/franz-go v1.21.7
	github.com/twmb/franz-go/pkg/kmsg v1.13.1
)

require (
	github.com/klauspost/compress v1.19.2 // indirect
	github.com/pierrec/lz4/v4 v4.1.26 // indirect
)
