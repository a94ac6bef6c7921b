// Defines the command `muster journal`.
import { type Command, collect } from '../../program/command.js';

export function registerJournal(program: Command): void {
  program
    .command('journal')
    .description('show the journal of manual changes: who changed what, and why')
    .option('--actor <name>', "only by this user or program; 'ann*' matches a prefix")
    .option('--action <name>', "only this action, such as letter.replay or 'limit.*'")
    .option('--object <name>', "only changes to this object, or to its dead letters; 'web*' matches a prefix")
    .option(
      '--of <whose>',
      'operators (manual changes), decisions, agents (joins and departures) or all (default: operators)',
    )
    .option('--since <time>', 'only entries since this time: a duration such as 2h, or ISO 8601')
    .option('--until <time>', 'only entries before this time')
    .option('--tenant <name>', 'only decisions about the work of this tenant')
    .option(
      '-l, --label <label>',
      'only decisions about work with this label: name=value, or name; may be repeated',
      collect,
    )
    .option('-n, --limit <count>', 'show at most this many of the newest entries (default: 50)')
    .option('--follow', 'also print new entries, until Ctrl-C')
    .addHelpText('after', "\n'muster audit verify' checks whether entries were changed or removed.")
    .runs(() => import('./journal.js'), 'journal');
}
