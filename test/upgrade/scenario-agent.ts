// The agent that record-scenarios.ts kills. It sends each effect to its parent, and exits with it.
import { agent } from 'muster';
import { scenarioNamed } from './scenarios/index.js';
import { AGENT_OPTIONS, offersOf } from './scenarios/offers.js';

process.on('disconnect', () => process.exit(0));
const settings = JSON.parse(process.argv[2]!);
const scenarios = process.argv.slice(3).map(scenarioNamed);
const { main } = offersOf('release', (effect) => process.send!(effect), settings.WORKSPACE_DIR, scenarios);
void agent('main', main, AGENT_OPTIONS)
  .start({ settings })
  .then(() => process.send!('ready'));
