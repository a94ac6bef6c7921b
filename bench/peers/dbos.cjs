// DBOS, for the figures of workflows. It is a library: one process starts its workflows and runs them.
const { DBOS } = require('@dbos-inc/dbos-sdk');
const { actor } = require('../actor.cjs');
const { inWindow } = require('../measure.cjs');

const trivial = DBOS.registerWorkflow(
  async (steps) => {
    let sum = 0;
    for (let i = 0; i < steps; i++) sum += await DBOS.runStep(async () => 1, { name: `step ${i}` });
    return sum;
  },
  { name: 'trivial' },
);

actor({
  async open(url) {
    DBOS.setConfig({ name: 'bench', systemDatabaseUrl: url, logLevel: 'error', enableOTLP: false });
    await DBOS.launch();
  },
  close: () => DBOS.shutdown(),
  trivial: (count, window, steps) =>
    inWindow(count, window, async () => {
      const sum = await trivial(steps);
      if (sum !== steps) throw new Error(`the result is ${sum}`);
    }),
});
