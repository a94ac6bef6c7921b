// Defines the commands `muster audit ...`.
import type { Command } from '../../program/command.js';

export function registerAudit(program: Command): void {
  const audit = program.command('audit');
  audit
    .description('check that queues and indexes are consistent with the state of every task in Redis; exit 1 if not')
    .option('-r, --run <id>', 'check only this run, and skip the queues')
    .option('--repair', 'repair what can be repaired safely')
    .runs(() => import('./audit.js'), 'audit');
  audit
    .command('verify')
    .description('check that no journal entry was changed, removed, added or reordered; exit 1 if one was')
    .option(
      '--anchor <file>',
      "also compare with an earlier 'muster audit export'; required to detect removal of the latest entries",
    )
    .runs(() => import('./journal.js'), 'auditVerify');
  audit
    .command('export')
    .description(
      'print journal entries with their hashes, one JSON document per line; the last line is the newest hash',
    )
    .runs(() => import('./journal.js'), 'auditExport');
}
