// Tells the concurrent branches of a node apart. A branch is the index in each Promise.all() that awaits the code,
// outermost first, such as '0/2/'.

const MAX_FRAMES = 200;

/** LangChain's runnables break the chain of awaits, so each adds its part to the branch `around` it. */
export function branchOfCaller(around: string): string {
  const frames = callSites();
  const end = frames.findIndex((frame) => frame.getFunctionName() === '_runWithRetry');
  const indexes = frames.slice(0, end < 0 ? undefined : end).flatMap((frame) => frame.getPromiseIndex() ?? []);
  return indexes.reduceRight((branch, index) => `${branch}${index}/`, around);
}

/** A branch has no index until its first await, and a cache may spare it that in one run. */
export const isSameBranch = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a);

/** They include the callers that await the running code. */
function callSites(): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Object.assign(Error, { prepareStackTrace: (_: Error, sites: unknown) => sites, stackTraceLimit: MAX_FRAMES });
  try {
    const trace: { stack?: NodeJS.CallSite[] } = {};
    Error.captureStackTrace(trace);
    return trace.stack!;
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}
