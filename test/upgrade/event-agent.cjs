// An agent of the version in a folder, for events.test.ts. Its workflow returns the event that it waits for.
const { join } = require('node:path');

const { directory, settings } = JSON.parse(process.argv[2]);
const { agent, workflow } = require(join(directory, 'src/index.ts'));

const order = workflow('order', async ({ expiresMs }, flow) => {
  const paid = await flow.event('paid', { expiresMs });
  return flow.step('ship', () => paid ?? 'expired');
});

void agent('orders', order)
  .start({ settings })
  .then(() => process.on('disconnect', () => process.exit()).send('ready'));
