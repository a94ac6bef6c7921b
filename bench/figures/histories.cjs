// What the history of a workflow costs: steps per second beside DBOS, and bytes read as a conversation grows.
const { connect, createServer } = require('node:net');
const { startPostgres } = require('../postgres.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const STEPS = 10;
const WORKFLOWS = 50;
const [FEW_TURNS, MANY_TURNS] = [30, 300];
const MEASURED_TURNS = 10;

/** `agentSettings`: in addition to `settings`, for the agent only. Resolves to the client. */
async function openFleet(stage, name, settings, agentSettings = {}) {
  await stage.start(`${name} manager`, 'muster/manager.cjs', settings);
  const offers = ['bench-trivial', 'bench-chat'];
  const options = { concurrency: WORKFLOWS };
  await stage.start(`${name} agent`, 'muster/agent.cjs', { ...settings, ...agentSettings }, 'ops', offers, options);
  return stage.start(`${name} client`, 'muster/client.cjs', settings);
}

async function withPostgres(world, measure) {
  const postgres = await startPostgres();
  const stage = world.stage();
  try {
    return await measure(stage, postgres.url);
  } finally {
    await stage.stop();
    await postgres.stop();
  }
}

const besideDbos = (world) =>
  withPostgres(world, async (stage, url) => {
    const processes = {
      redis: await openFleet(stage, 'redis', world.settings('bench-trivial-redis')),
      postgres: await openFleet(stage, 'postgres', { ...world.settings('bench-trivial'), MUSTER_POSTGRES_URL: url }),
      dbos: await stage.start('dbos', 'peers/dbos.cjs', url),
    };
    // A fixed number rather than a fixed time, since workflows that are committed together also end together.
    const count = world.quick ? 100 : 1000;
    const rateOf = (side) => async () => (count * STEPS * 1000) / (await side.ask('trivial', count, WORKFLOWS, STEPS));
    const sides = Object.fromEntries(Object.entries(processes).map(([name, side]) => [name, rateOf(side)]));
    for (const side of Object.values(sides)) await side();
    const answers = await inTurn(world.rounds, stage, sides);
    const about = {
      unit: 'steps/s',
      raw: answers.dbos,
      of: 'DBOS',
      target: 2,
      better: 'higher',
      others: answers.others,
    };
    return ['redis', 'postgres'].map((store) =>
      compared({ ...about, figure: `workflow-dbos-${store}`, muster: answers[store] }),
    );
  });

/** Forwards connections to the server of `url`, and counts the bytes of its responses. */
async function countingRelay(url) {
  const address = new URL(url);
  const target = { host: address.hostname, port: Number(address.port) };
  let bytes = 0;
  const relay = createServer({ noDelay: true }, (near) => {
    const far = connect({ ...target, noDelay: true }).on('data', (data) => (bytes += data.length));
    near.on('error', () => far.destroy()).pipe(far);
    far.on('error', () => near.destroy()).pipe(near);
  });
  await new Promise((resolve) => relay.listen(0, target.host, resolve));
  address.port = relay.address().port;
  return { url: address.href, bytes: () => bytes, close: () => relay.close() };
}

/** `setting`: the one with the address of the store. */
async function turnsOn(stage, store, settings, setting) {
  const relay = await countingRelay(settings[setting]);
  try {
    const client = await openFleet(stage, store, settings, { [setting]: relay.url });
    const id = await client.ask('startChat');
    let turns = 0;
    const bytesPerTurnAt = async (last) => {
      await client.ask('chat', id, last - MEASURED_TURNS - turns);
      const before = relay.bytes();
      await client.ask('chat', id, MEASURED_TURNS);
      turns = last;
      return [(relay.bytes() - before) / MEASURED_TURNS];
    };
    const raw = await bytesPerTurnAt(FEW_TURNS);
    const muster = await bytesPerTurnAt(MANY_TURNS);
    const about = { figure: `workflow-turn-${store}`, unit: 'bytes/turn', of: `at ${FEW_TURNS} turns` };
    return compared({ ...about, muster, raw, target: 1.2, better: 'lower' });
  } finally {
    relay.close();
  }
}

const turns = (world) =>
  withPostgres(world, async (stage, url) => [
    await turnsOn(stage, 'redis', world.settings('bench-chat-redis'), 'REDIS_URL'),
    await turnsOn(
      stage,
      'postgres',
      { ...world.settings('bench-chat'), MUSTER_POSTGRES_URL: url },
      'MUSTER_POSTGRES_URL',
    ),
  ]);

module.exports = { 'workflow-dbos': besideDbos, 'workflow-turn': turns };
