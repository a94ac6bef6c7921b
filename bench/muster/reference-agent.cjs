// One of the sample agents, in a process of its own.
const { actor } = require('../actor.cjs');
const { connect } = require('../../dist/index.js');
const { referenceAgents } = require('../../dist/samples/agents.js');

let client;
let running;

actor({
  async open(settings, id) {
    client = await connect({ settings });
    running = await referenceAgents.get(id).definition.start(client);
  },
  async close() {
    await running.stop();
    await client.close();
  },
});
