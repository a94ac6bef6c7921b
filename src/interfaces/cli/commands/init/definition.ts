// Defines the command `muster init`.
import { Argument } from 'commander';
import type { Command } from '../../program/command.js';

/** The folders in templates/, and what each creates. */
const TEMPLATES = {
  chat: 'a support chat with Next.js and the AI SDK',
  worker: 'a background agent in TypeScript',
  python: 'a background agent in Python',
  fleet: 'a publisher of DAGs over AMQP, and a fleet of agents that runs them',
};

export function registerInit(program: Command): void {
  program
    .command('init')
    .description('create a project that runs without servers or an API key, and has tests')
    .addArgument(new Argument('[template]', 'the kind of project').choices(Object.keys(TEMPLATES)).default('chat'))
    .argument('[directory]', 'where to create it (default: muster-TEMPLATE)')
    .addHelpText(
      'after',
      [
        '',
        ...Object.entries(TEMPLATES).map(([name, description]) => `${name}: ${description}.`),
        'The project depends on a copy of this Muster, in its folder vendor/. No existing file is overwritten.',
      ].join('\n'),
    )
    .runs(() => import('./init.js'), 'init');
}
