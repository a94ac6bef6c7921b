/** Defines the command `muster demo`, which `npm start` runs. */
import type { Command } from '../../program/command.js';

export function registerDemo(program: Command): void {
  program
    .command('demo')
    .description('run a demo in which agents review, test and deploy a change in a git repository')
    .option('--repo <path>', 'a local git repository, which is not changed (default: a small one created for the demo)')
    .option('--base <ref>', 'the commit to compare with (default: where the branch left main, or HEAD~1)')
    .option('--head <ref>', 'the commit to deploy (default: HEAD)')
    .option('--tests <command>', 'run this command instead of `npm test`; it must begin with node or npm')
    .option('--once', 'stop when the demo finishes; exit 0 if the change was deployed, 1 if not')
    .addHelpText(
      'after',
      "\nThe demo runs the repository's own tests and build script, so use only repositories that you trust." +
        '\nIt runs until Ctrl-C, so that you can try other commands. Afterwards only ./.muster/demo is left, with the results of the last five demos.',
    )
    .runs(() => import('./demo.js'), 'demo');
}
