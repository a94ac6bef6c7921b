// Defines the commands `muster thread ...`. A command without a description inherits its operation's summary.
import { type Command, collect } from '../../program/command.js';

export function registerThreads(program: Command): void {
  const thread = program.command('thread').description('exchange messages with agents and people');
  const module = () => import('./thread.js');
  const id = 'the id of the thread';
  thread
    .command('open')
    .argument('<subject>', 'the subject of the thread')
    .description('open a thread; prints its id')
    .option('-w, --with <name>', 'an agent, or a user as named in the journal; may be repeated', collect)
    .option('--task <id>', 'the related task')
    .option('--ticket <key>', 'the related ticket in another system')
    .option('--tenant <name>', 'the tenant that the thread belongs to')
    .option('--idempotency-key <key>', 'repeating the command with this key returns the same thread')
    .runs(module, 'threadOpen');
  thread
    .command('send')
    .argument('<thread>', id)
    .argument('<text>', 'the message')
    .description('send a message in a thread; prints its id')
    .option('--to <name>', 'the recipient (default: all participants)')
    .option('--type <name>', 'the message type, such as question (default: message)')
    .option('--metadata <json>', 'machine-readable data: a JSON object, @file, or - for stdin')
    .option('--idempotency-key <key>', 'repeating the command with this key returns the same message')
    .runs(module, 'threadSend');
  thread
    .command('list')
    .option('-a, --agent <name>', 'only threads with this participant')
    .option('--task <id>', 'only threads about this task')
    .option('--ticket <key>', 'only threads about this ticket')
    .option('-s, --status <status>', 'only open, closed or archived threads')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(module, 'threadList');
  thread
    .command('show')
    .argument('<thread>', id)
    .option('--cursor <cursor>', 'continue from the cursor printed at the end of the previous page')
    .option('-n, --limit <count>', 'maximum number to show (default: 50)')
    .runs(module, 'threadShow');
  thread
    .command('unread')
    .option('--cursor <cursor>', 'continue from the cursor printed at the end of the previous page')
    .option('-n, --limit <count>', 'maximum number to show (default: 50)')
    .runs(module, 'threadUnread');
  thread.command('read').argument('<message>', 'the id of the message').runs(module, 'threadRead');
  thread.command('close').argument('<thread>', id).runs(module, 'threadClose');
}
