# One of three servers on one machine. For production, see docs/operations/install.md.
node_name: node-1
data_dir: hoist-data/example/node-1
http: 127.0.0.1:7810
peer: 127.0.0.1:7811
gossip: 127.0.0.1:7812
join: [127.0.0.1:7812, 127.0.0.1:7822, 127.0.0.1:7832]
bootstrap_expect: 3
