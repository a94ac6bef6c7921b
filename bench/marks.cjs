// Tasks that carry a number and their planned start time. Both sides submit and record them in the same way.
const { now, payload } = require('./measure.cjs');

const AT_ONCE = 200;
const GIVE_UP_MS = 120_000;
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const total = (counts) => counts.reduce((sum, count) => sum + count, 0);
const body = payload(1024);

/** An agent's record of each task: [number, planned start, actual start], with times in ms. */
function noting() {
  let begun = [];
  return {
    note: ({ n, at }) => void begun.push([n, at, now()]),
    commands: {
      begunCount: () => begun.length,
      begun() {
        const answer = begun;
        begun = [];
        return answer;
      },
    },
  };
}

/** The ways to submit such tasks. `submit(input, delayMs)` resolves once the task is accepted. */
function submitting(submit) {
  const inputOf = (n, at) => ({ n, at, ...body });

  async function inLanes(count, once, window = AT_ONCE) {
    let next = 0;
    const lane = async () => {
      while (next < count) await once(next++);
    };
    await Promise.all(Array.from({ length: window }, lane));
  }

  return {
    /** As fast as they are accepted. */
    backlog: (count, window) => inLanes(count, (n) => submit(inputOf(n, now())), window),

    /** At a constant rate, without waiting for earlier submissions. Resolves to their number once all are accepted. */
    async arrivals(perSecond, ms) {
      const count = Math.floor((perSecond * ms) / 1000);
      const accepted = [];
      const began = now();
      await new Promise((resolve) => {
        const timer = setInterval(() => {
          const due = Math.min(count, Math.ceil(((now() - began) * perSecond) / 1000));
          while (accepted.length < due) {
            const n = accepted.length;
            accepted.push(submit(inputOf(n, began + (n * 1000) / perSecond)));
          }
          if (due < count) return;
          clearInterval(timer);
          resolve();
        }, 1);
      });
      await Promise.all(accepted);
      return count;
    },

    /** With start times spread evenly over `spreadMs`, beginning after `firstMs`. */
    async delayed(count, firstMs, spreadMs) {
      const first = now() + firstMs;
      await inLanes(count, (n) => {
        const at = first + (n * spreadMs) / count;
        return submit(inputOf(n, at), at - now());
      });
      if (now() > first) throw new Error(`${count} delayed tasks were not accepted within ${firstMs} ms`);
    },
  };
}

/** The agents' records once `count` tasks have started. Throws unless each started exactly once. */
async function begunOf({ name, agents }, count) {
  const giveUpAt = now() + GIVE_UP_MS;
  const begunCount = async () => total(await Promise.all(agents.map((agent) => agent.ask('begunCount'))));
  while ((await begunCount()) < count && now() < giveUpAt) await pause(50);
  // Leaves time for any duplicate to start.
  await pause(300);
  const begun = (await Promise.all(agents.map((agent) => agent.ask('begun')))).flat();
  const different = new Set(begun.map(([n]) => n)).size;
  if (begun.length !== count || different !== count)
    throw new Error(`${name}: of ${count} tasks ${different} began, and there were ${begun.length} starts`);
  return begun;
}

/** Starts per second. Excludes the first tenth, during which the agents are still joining. */
function drainRate(begun) {
  const at = begun.map(([, , begunAt]) => begunAt).sort((a, b) => a - b);
  const from = Math.floor(at.length / 10);
  return ((at.length - 1 - from) * 1000) / (at.at(-1) - at[from]);
}

module.exports = { begunOf, drainRate, noting, submitting };
