// Defines the commands `muster dlq ...`.
import { type Command, collect } from '../../program/command.js';
import { withFilterOptions } from './options.js';

export function registerDeadLetters(program: Command): void {
  const dlq = program
    .command('dlq')
    .description('inspect, replay and discard dead letters: tasks that failed permanently');
  const inspect = () => import('./inspect.js');
  const change = () => import('./change.js');
  dlq
    .command('list')
    .description('list dead letters, newest first')
    .use(withFilterOptions)
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(inspect, 'dlqList');
  dlq
    .command('groups')
    .description('group dead letters by failure, and show what changed since the capability last succeeded')
    .use(withFilterOptions)
    .runs(inspect, 'dlqGroups');
  dlq
    .command('stats')
    .description('count dead letters by capability, reason and age')
    .use(withFilterOptions)
    .runs(inspect, 'dlqStats');
  dlq
    .command('show')
    .argument('<letter>', 'a dead letter id or task id')
    .description('show all details of a dead letter, including its message')
    .runs(inspect, 'dlqShow');
  dlq
    .command('replay')
    .argument('[letters...]', 'dead letter ids or task ids')
    .description('rerun dead tasks with the same ids and traces; none is replayed twice')
    .use(withFilterOptions)
    .option('--all', 'replay all dead letters')
    .option('--dry-run', 'print what would happen to each dead letter, without changing anything')
    .option('--background', "hand the replay to a manager and print its id, for 'muster replay show'")
    .option('-n, --limit <count>', 'maximum number to replay, oldest first')
    .option('--rate <count>', 'replays per second (default: no limit)')
    .option('--canary <count>', 'replay this many of each cause first, and continue only if all of them complete')
    .option('--canary-timeout <duration>', 'how long to wait for the canaries (default: 60s)')
    .option('--to-capability <name>', 'send the tasks to this capability instead')
    .option('--to-agent <id>', 'let only this agent run them')
    .option('--current-release', 'run them on the current release, instead of the one that began them')
    .option('--with-superseded', 'also replay the superseded tasks that the selected ones wait for; needs --force')
    .option(
      '--force <reason>',
      'also replay payloads that do not match the schema, tasks whose run is lost, and superseded or held tasks named by id; the reason is for the journal',
    )
    .runs(change, 'dlqReplay');
  dlq
    .command('edit')
    .argument('[letter]', 'a dead letter id or task id')
    .argument('[letters...]', 'further ids')
    .description('edit the payloads of dead letters with options, or one in $EDITOR; the original messages are kept')
    .use(withFilterOptions)
    .option('--all', 'edit all dead letters')
    .option('--dry-run', 'check the edit of each dead letter, without changing anything')
    .option('-n, --limit <count>', 'maximum number to edit, oldest first')
    .option('--patch <json>', 'a JSON Patch (RFC 6902): JSON, @file, or - for stdin')
    .option('--set <path=value>', 'set one field, such as repo.branch=main; may be repeated', collect)
    .option('-i, --input <json>', 'replace the whole payload: JSON, @file, or - for stdin')
    .option('--force <reason>', 'save it even if it does not match the schema; the reason is for the journal')
    .option('--replay', 'replay the dead letters after editing')
    .option('--rate <count>', 'with --replay: replays per second (default: no limit)')
    .option(
      '--canary <count>',
      'with --replay: replay this many of each cause first, and continue only if all complete',
    )
    .option('--canary-timeout <duration>', 'how long to wait for the canaries (default: 60s)')
    .runs(() => import('./edit.js'), 'dlqEdit');
  dlq
    .command('discard')
    .argument('[letters...]', 'dead letter ids or task ids')
    .description('delete dead letters without retrying their tasks')
    .use(withFilterOptions)
    .option('--all', 'discard all dead letters')
    .option('-n, --limit <count>', 'maximum number to discard, oldest first')
    .requiredOption('--because <why>', 'the reason, for the journal')
    .runs(change, 'dlqDiscard');
  dlq
    .command('export')
    .argument('[letters...]', 'dead letter ids or task ids')
    .description('print dead letters with their messages, one JSON document per line')
    .use(withFilterOptions)
    .option('-o, --output <file>', 'write to this file (default: stdout)')
    .runs(change, 'dlqExport');
  dlq
    .command('import')
    .argument('<file>', "a file from 'muster dlq export', or - for stdin")
    .description('import exported dead letters; a changed body becomes an edit of an existing one')
    .runs(change, 'dlqImport');
  dlq
    .command('rebuild')
    .description('rebuild the dead letter index from the queues, and remove handled messages from them')
    .option('-c, --capability <name>', 'include this capability even if no agent offers it; may be repeated', collect)
    .runs(change, 'dlqRebuild');
}
