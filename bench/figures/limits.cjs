// What limits cost: beside release 566a41e1, and with a growing number of waiting tenants.
const { join } = require('node:path');
const { median } = require('../measure.cjs');
const { releaseRoot } = require('../release.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const RELEASE = '566a41e1';
const HERE = join(__dirname, '../..');
const AMPLE_RATE = '1000000/s';

let installations = 0;

/** `sides`: by name, the folder of a build and the load of muster/limited.cjs. */
async function measure(world, sides) {
  const stage = world.stage();
  const measures = {};
  for (const [name, side] of Object.entries(sides)) {
    const settings = { ...world.settings(`bench-${++installations}`), MUSTER_LOG_LEVEL: 'error' };
    const fleet = await stage.start(name, 'muster/limited.cjs', { ...side, settings });
    // A rate's burst lasts for the first second.
    measures[name] = () => fleet.ask('measure', { ...world.span, warmMs: 1500 });
  }
  return inTurn(world.quick ? 1 : 3, stage, measures);
}

const besideRelease = (load) => ({ muster: { root: HERE, load }, raw: { root: releaseRoot(RELEASE), load } });

function costs(figure, of, target, { others, ...sides }) {
  const each = (side, field) => sides[side].map((round) => round[field]);
  const bySide = (field) =>
    Object.fromEntries(Object.keys(sides).map((side) => [side, Math.round(median(each(side, field)))]));
  return compared({
    figure,
    unit: 'us in Redis',
    muster: each('muster', 'redisUs'),
    raw: each('raw', 'redisUs'),
    target,
    better: 'lower',
    others,
    of,
    extra: { redis_us: bySide('redisUs'), commands: bySide('commands'), rate: bySide('rate') },
  });
}

const tasks = (limits, backlog, target) => async (world, figure) => {
  const load = { limits, tenants: 1, backlog, slots: 100, taskMs: 0 };
  return costs(figure, RELEASE, target, await measure(world, besideRelease(load)));
};

const slots = (concurrency, agentSlots) => async (world, figure) => {
  const load = { limits: { api: { concurrency } }, tenants: 10, backlog: 1000, slots: agentSlots, taskMs: 500 };
  const { muster, raw, others } = await measure(world, besideRelease(load));
  const busy = ({ running }) => (100 * running) / Math.min(concurrency, agentSlots);
  const shares = { muster: muster.map(busy), raw: raw.map(busy), others };
  return compared({ figure, unit: '% busy', ...shares, target: 0.97, better: 'higher', of: RELEASE });
};

const tenants = (bottleneck, perCustomer) => async (world, figure) => {
  const limits = {
    ...(perCustomer && { 'customer:*': { concurrency: 1 } }),
    api: { rate: bottleneck === 'rate' ? '200/s' : AMPLE_RATE },
  };
  const agent = bottleneck === 'rate' ? { slots: 100, taskMs: 0 } : { slots: 10, taskMs: 40 };
  const loadOf = (count) => ({ limits, tenants: count, backlog: 2 * count, ...agent });
  const measured = await measure(world, {
    muster: { root: HERE, load: loadOf(10_000) },
    raw: { root: HERE, load: loadOf(500) },
    release: { root: releaseRoot(RELEASE), load: loadOf(10_000) },
  });
  return costs(figure, '500 tenants', 1.2, measured);
};

const FIGURES = {
  'release-tasks': tasks({}, 50, 1.1),
  'release-limited': tasks({ api: { concurrency: 1000, rate: AMPLE_RATE } }, 50, 1.3),
  'release-backlog': tasks({ api: { rate: AMPLE_RATE } }, 2000, 1.3),
  'release-slots-limit': slots(50, 200),
  'release-slots-agent': slots(1000, 200),
  'tenants-rate': tenants('rate', false),
  'tenants-agents': tenants('agents', false),
  'tenants-customers-rate': tenants('rate', true),
  'tenants-customers-agents': tenants('agents', true),
};

module.exports = Object.fromEntries(
  Object.entries(FIGURES).map(([figure, run]) => [figure, async (world) => [await run(world, figure)]]),
);
