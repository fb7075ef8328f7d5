import { ApolloServer } from '@apollo/server';
import { startStandaloneServer } from '@apollo/server/standalone';
import { address, user, work } from './cases.js';
import { flags } from './flags.js';

async function run(_, { name }, { res }) {
  const on = flags.boolean(name, false, user);
  await work(name, res);
  return on;
}

async function didEncounterErrors({ request }) {
  if (!request.http?.signal?.aborted) flags.failRequest();
}

const server = new ApolloServer({
  typeDefs: 'type Query { run(name: String!): Boolean }',
  resolvers: { Query: { run } },
  plugins: [{ requestDidStart: async () => ({ didEncounterErrors }) }],
});
server.addPlugin({ serverWillStart: async () => ({ serverWillStop: () => flags.close() }) }); // Apollo handles the signals
await startStandaloneServer(server, { listen: address, context: async ({ res }) => ({ res }) });
