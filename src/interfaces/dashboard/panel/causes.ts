// Unwraps a stored error. Pure.

export interface ShownError {
  readonly code: string;
  readonly message: string;
  readonly stack?: string | undefined;
  readonly cause?: unknown;
}

/** The error and its causes, the innermost first. Other programs may store anything as a cause. */
export function causesOf(error: ShownError): readonly [ShownError, ...ShownError[]] {
  const { code, message, stack, cause } = Object(error.cause);
  if (typeof code !== 'string' || typeof message !== 'string') return [error];
  return [...causesOf({ code, message, stack: typeof stack === 'string' ? stack : undefined, cause }), error];
}
