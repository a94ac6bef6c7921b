// The agent that record-scenarios.ts kills. It sends each effect to its parent, and exits with it.
import { agent } from 'muster';
import { AGENT_OPTIONS, offersOf } from './scenarios/offers.js';

process.on('disconnect', () => process.exit(0));
const settings = JSON.parse(process.argv[2]!);
const { main } = offersOf('release', (effect) => process.send!(effect), settings.WORKSPACE_DIR);
void agent('main', main, AGENT_OPTIONS)
  .start({ settings })
  .then(() => process.send!('ready'));
