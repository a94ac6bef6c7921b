// Declares the options with which `muster workflow export`, `check` and `rehearse` select workflows. records.ts reads them.
import { type Command, collect } from '../../program/command.js';

export const withRecordOptions = (command: Command): Command =>
  command
    .option('--from <path>', 'read an export instead of the servers: a file, a directory, or - for stdin')
    .option('--api <url>', 'read through the HTTP API, with the key in MUSTER_API_KEY')
    .option('--type <name>', 'only this type; may be repeated', collect)
    .option('--tenant <name>', 'only the work of this tenant')
    .option('--id <workflow-id>', 'only this workflow; may be repeated', collect);
