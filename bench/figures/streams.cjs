// The time from emit() to a reader in another process, with many concurrent streams.
const { median } = require('../measure.cjs');
const { absolute } = require('../rounds.cjs');

const STREAMS = 1000;
const CHUNKS_PER_SECOND = 50;

async function streams(world) {
  const span = world.quick ? { warmMs: 2000, ms: 3000 } : { warmMs: 3000, ms: 10_000 };
  const stage = world.stage();
  const settings = world.settings('bench-streams');
  await stage.start('manager', 'muster/manager.cjs', settings);
  await stage.start('agent', 'muster/streams.cjs', settings, STREAMS);
  const reader = await stage.start('reader', 'muster/streams.cjs', settings, 0);
  const rounds = [];
  const before = await stage.cpu();
  for (let n = 0; n < world.rounds; n++) rounds.push(await reader.ask('read', STREAMS, CHUNKS_PER_SECOND, span));
  const chunks = rounds.reduce((sum, round) => sum + round.chunks, 0);
  const cpu = Object.entries(await stage.cpu()).map(([name, us]) => [name, +((us - before[name]) / chunks).toFixed(1)]);
  return [
    absolute({
      figure: `streams-${STREAMS}x${CHUNKS_PER_SECOND}-p99`,
      unit: 'ms',
      muster: rounds.map(({ p99 }) => p99),
      target: 200,
      extra: {
        p50: median(rounds.map(({ p50 }) => p50)),
        chunks_per_s: median(rounds.map(({ rate }) => rate)),
        cpu_us_per_chunk: Object.fromEntries(cpu),
      },
    }),
  ];
}

module.exports = { streams };
