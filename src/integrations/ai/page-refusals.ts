// The code that replaces a tool of a chat's page where the page must not run it.
import { NotSupported } from '../../base/errors/errors.js';

export const refusedInSubAgent = (tool: string) => (): never => {
  throw NotSupported(
    `The tool '${tool}' was not called: it has no execute(), and the browser runs no tools for a sub-agent`,
    'Give it to the chat itself. If it only ends the loop, pass it outside ai.tools()',
  );
};

export const refusedForApproval = (tool: string) => (): never => {
  throw NotSupported(
    `The tool '${tool}' was not called, because the browser would run it before its approval`,
    'Give it an execute(), or remove the approval and ask in the page',
  );
};
