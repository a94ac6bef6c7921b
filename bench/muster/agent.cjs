// The measured agent. Its handlers echo, do nothing, or record their start time.
const { actor } = require('../actor.cjs');
const { noting } = require('../marks.cjs');
const { now } = require('../measure.cjs');
const { agent, capability, workflow } = require('../../dist/index.js');

let settings;
let running;
let delays = [];
/** How often bench-echo ran. */
let ran = 0;
/** The start times of the bench-count handler. */
let entered = [];
let onCount;
const marks = noting();

const offers = [
  capability('bench-echo').handle((input) => {
    ran += 1;
    return input;
  }),
  capability('bench-second-try', { breaker: false, retry: { base_ms: 100, cap_ms: 100 } }).handle(
    (input, { attempt }) => {
      if (attempt === 1) throw new Error('not yet');
      return input;
    },
  ),
  capability('bench-nothing').handle(() => null),
  capability('bench-mark').handle((input) => {
    marks.note(input);
    return null;
  }),
  capability('bench-stamp').handle(({ sentAt }) => {
    delays.push(now() - sentAt);
    return null;
  }),
  capability('bench-count').handle(() => {
    entered.push(now());
    onCount?.();
    return null;
  }),
  workflow('bench-steps', async ({ steps }, flow) => {
    for (let i = 0; i < steps; i++) await flow.task(`step ${i}`, 'bench-nothing');
    return steps;
  }),
  workflow('bench-trivial', async ({ steps }, flow) => {
    let sum = 0;
    for (let i = 0; i < steps; i++) sum += await flow.step(`step ${i}`, () => 1);
    return sum;
  }),
  workflow('bench-chat', async (_, flow) => {
    let turn = 0;
    for await (const message of flow.inbox('chat')) await flow.step(`reply ${turn++}`, () => message);
  }),
];

async function join(id, names, options) {
  const offered = offers.filter((offer) => names.includes(offer.name));
  running = await agent(id, offered, options).start({ settings });
}

actor({
  async open(given, id, names, options) {
    settings = given;
    if (id !== undefined) await join(id, names, options);
  },
  join,
  ran: () => ran,
  ...marks.commands,
  async leave() {
    await running?.stop();
    running = undefined;
  },
  delays() {
    const answer = delays;
    delays = [];
    return answer;
  },
  /** Joins, runs `count` waiting tasks, and leaves. Returns tasks per second, excluding the first tenth. */
  async consume(id, count, options) {
    entered = [];
    const all = new Promise((resolve) => {
      onCount = () => entered.length >= count && resolve();
    });
    await join(id, ['bench-count'], options);
    await all;
    onCount = undefined;
    const from = Math.floor(count / 10);
    const rate = ((count - 1 - from) * 1000) / (entered[count - 1] - entered[from]);
    await running.stop();
    running = undefined;
    return rate;
  },
  async close() {
    await running?.stop();
  },
});
