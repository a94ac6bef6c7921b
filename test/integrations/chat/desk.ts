// The process of the agent in killed.full.test.ts.
import { appendFileSync } from 'node:fs';
import { connect } from 'muster';
import { shop } from './shop.js';

const { settings, log, version } = JSON.parse(process.argv[2]!);
const onEffect = (...effect: string[]) => appendFileSync(log, `${JSON.stringify(effect)}\n`);
void connect({ settings }).then(async (client) => {
  await shop({ instructions: `Version ${version}.`, delayMs: 20, onEffect })
    .agent()
    .start(client);
  process.send!('ready');
  process.disconnect!();
});
