module example.org/concordat.git/participant-sdk/go

go 1.27
