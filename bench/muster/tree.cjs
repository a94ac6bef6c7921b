// Builds a tree whose leaves record when they start, and cancels it.
const { actor } = require('../actor.cjs');
const { now } = require('../measure.cjs');
const { agent, capability, connect } = require('../../dist/index.js');

const BRANCHES = 100;
/** Long enough that most of the tree is still queued when it is cancelled. */
const LEAF_MS = 200;

let client;
let running;
let lastStart = 0;
let onStart;
let isOpen = false;
const held = [];

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const submitAll = (from, count, name, input) =>
  Promise.all(Array.from({ length: count }, async (_, n) => (await from.submit(name, { ...input, n })).id));

const builders = [
  capability('bench-root').handle(({ leaves }, context) =>
    submitAll(context.client, BRANCHES, 'bench-branch', { leaves: leaves / BRANCHES }),
  ),
  capability('bench-branch').handle(
    async ({ leaves }, context) => (await submitAll(context.client, leaves, 'bench-leaf')).length,
  ),
];
const leaf = capability('bench-leaf').handle(async () => {
  lastStart = now();
  onStart?.();
  // The first leaves keep their slots until the tree is complete.
  if (!isOpen) await new Promise((resolve) => held.push(resolve));
  await pause(LEAF_MS);
  return null;
});

actor({
  async open(settings) {
    client = await connect({ settings });
    running = [
      await agent('builder', builders).start({ settings }),
      await agent('leaves', leaf, { concurrency: 100 }).start({ settings }),
    ];
  },
  /** Adds queued tasks that belong to no tree. */
  async fill(count) {
    // Creates their queue. Without one, a manager would spend its time parking them.
    const unrelated = capability('bench-unrelated').handle(() => null);
    await (await agent('absent', unrelated).start(client)).stop();
    for (let done = 0; done < count; done += 1000) await submitAll(client, 1000, 'bench-unrelated', { done });
  },
  /** The ms from the call until the last handler started, and until the call returned. */
  async cancel(leaves) {
    isOpen = false;
    const root = await client.submit('bench-root', { leaves });
    await Promise.all((await client.result(root)).map((id) => client.result(id)));
    isOpen = true;
    await new Promise((resolve) => {
      onStart = resolve;
      for (const release of held.splice(0)) release();
    });
    const began = now();
    const { descendants } = await client.cancel(root);
    const sweepMs = now() - began;
    if (descendants < leaves / 2) throw new Error(`Only ${descendants} of ${leaves} leaves were left to cancel.`);
    // Queued behind the messages of the cancelled leaves, so its result shows that none of them is left.
    onStart = undefined;
    const stopMs = Math.max(0, lastStart - began);
    await client.result(await client.submit('bench-leaf'));
    return { stopMs, sweepMs };
  },
  async close() {
    for (const each of running) await each.stop();
    await client.close();
  },
});
