module github.com/coord-kv/coord/test/zookeeper

go 1.27.0

require (
	github.com/coord-kv/coord v0.0.0
	github.com/go-zookeeper/zk v1.0.4
)

replace github.com/coord-kv/coord => ../..
