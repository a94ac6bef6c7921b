// Defines the command `muster mcp`.
import { type Command, collect } from '../../program/command.js';

export function registerMcp(program: Command): void {
  program
    .command('mcp')
    .description('run an MCP server over stdio, so that a language model can use the fleet')
    .option('-p, --port <port>', 'serve over HTTP on this local port instead; 0 picks a free one')
    .option('--names <spelling>', 'tool name style: dots, underscores or auto (default: MUSTER_MCP_NAMES)')
    .option('--tool <operation>', 'also expose this HTTP API operation, such as listTasks; may be repeated', collect)
    .runs(() => import('./mcp.js'), 'mcp');
}
