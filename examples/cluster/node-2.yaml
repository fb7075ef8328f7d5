# One of three servers on one machine. For production, see docs/operations/install.md.
node_name: node-2
data_dir: hoist-data/example/node-2
http: 127.0.0.1:7820
peer: 127.0.0.1:7821
gossip: 127.0.0.1:7822
join: [127.0.0.1:7812, 127.0.0.1:7822, 127.0.0.1:7832]
bootstrap_expect: 3
