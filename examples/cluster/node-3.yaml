# One of three servers on one machine. For production, see docs/operations/install.md.
node_name: node-3
data_dir: hoist-data/example/node-3
http: 127.0.0.1:7830
peer: 127.0.0.1:7831
gossip: 127.0.0.1:7832
join: [127.0.0.1:7812, 127.0.0.1:7822, 127.0.0.1:7832]
bootstrap_expect: 3
