// DBOS, for the figures of workflows. It is a library: one process starts its workflows and runs them.
const { DBOS } = require('@dbos-inc/dbos-sdk');
const { actor } = require('../actor.cjs');
const { drive } = require('../measure.cjs');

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
  trivial: (span, steps) =>
    drive(span, (done) => {
      trivial(steps).then((sum) => done(sum === steps ? undefined : new Error(`the result is ${sum}`)), done);
    }),
});
