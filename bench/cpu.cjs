// CPU time per round trip, by process. It is less sensitive to a busy machine than throughput is.
const { median } = require('./measure.cjs');

/**
 * Runs a measurement, and returns each process's CPU time per round trip in microseconds. It includes the warm-up, so
 * it is slightly high.
 */
async function withCpu(stage, span, measure) {
  const before = await stage.cpu();
  const answer = await measure();
  const after = await stage.cpu();
  const trips = answer.count * ((span.ms + span.warmMs) / span.ms);
  const cpu = Object.fromEntries(Object.keys(after).map((name) => [name, (after[name] - before[name]) / trips]));
  return { ...answer, cpu };
}

/**
 * The ratio of Muster's CPU time per round trip to the raw baseline's, over all processes including the broker and
 * Redis.
 */
function cpuRatio(muster, raw) {
  const total = ({ cpu }) => Object.values(cpu).reduce((sum, us) => sum + us, 0);
  return median(muster.map((answer, round) => total(answer) / total(raw[round])));
}

/** Median CPU time per round trip by process, omitting processes that were not involved. */
function cpuOf(answers) {
  const entries = Object.keys(answers[0].cpu).map((name) => [name, median(answers.map(({ cpu }) => cpu[name]))]);
  return Object.fromEntries(entries.filter(([, us]) => us >= 1).map(([name, us]) => [name, Math.round(us)]));
}

/** The medians of a side's rate, and of the CPU time per task of its own processes and the servers. */
function splitOf(side, answers) {
  const parts = answers.map(({ rate, cpu }) => {
    const [agent, manager, publisher] = ['agent', 'manager', 'publisher'].map((role) => cpu[`${side}-${role}`] ?? 0);
    const rest = cpu.rabbitmq + publisher;
    return { rate, total: agent + manager + cpu.redis + rest, agent, manager, redis: cpu.redis, rest };
  });
  return Object.fromEntries(
    Object.keys(parts[0]).map((name) => [name, Math.round(median(parts.map((part) => part[name])))]),
  );
}

module.exports = { cpuOf, cpuRatio, splitOf, withCpu };
