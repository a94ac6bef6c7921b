// Defines the commands `muster agent ...`.
import { type Command, collect } from '../../program/command.js';

export function registerAgents(program: Command): void {
  const agent = program.command('agent').description('run, inspect and drain agents');
  const module = () => import('./agent.js');
  agent
    .command('run')
    .argument('<file>', 'a JavaScript or TypeScript file that exports an agent or capability handlers')
    .description('run the agents that a file exports, until Ctrl-C')
    .option('-w, --watch', 'reload the file when a file that it imports, or a source file in its folder, changes')
    .option('--id <id>', "the agent's id, if the file exports only handlers (default: the file's name)")
    .runs(() => import('./run.js'), 'agentRun');
  agent
    .command('remote')
    .argument('<url>', 'the base URL of an A2A agent, or the URL of its card')
    .description('offer a remote A2A agent as a capability, until Ctrl-C')
    .requiredOption('--as <name>', 'the name of the capability')
    .option('--token-env <variable>', 'the environment variable that holds the token or API key')
    .option('--price <unit=amount>', 'what one remote task costs, such as usd=0.05; may be repeated', collect)
    .option('--description <text>', "the capability's description (default: a quotation from the card)")
    .option('--id <id>', "the agent's id (default: the capability's name with a random suffix)")
    .runs(() => import('./remote.js'), 'agentRemote');
  agent
    .command('list')
    .description('list agents, best match first')
    .option('-c, --capability <name>', 'only agents that offer this capability; may be repeated', collect)
    .option('-t, --tag <tag>', 'only agents with this tag; may be repeated', collect)
    .option('-s, --search <words>', 'only agents with these words in their names, descriptions or tags')
    .option('--online', 'omit offline agents')
    .runs(module, 'agentList');
  agent
    .command('show')
    .argument('<id>', 'an agent')
    .description('show all details of an agent')
    .runs(module, 'agentShow');
  agent
    .command('drain')
    .argument('<id>', 'an agent')
    .description('stop sending new tasks to an agent; its running tasks continue')
    .option('--undo', 'resume sending tasks to the agent')
    .runs(module, 'agentDrain');
}
