// MusterError, and how to define errors. The definitions are in base/errors/errors.ts and each feature's errors.ts.

/** How a CLI command exits on this error. The exit codes are in cli/program/exits.ts. */
export type ErrorExit = 'failed' | 'usage' | 'notFound' | 'unreachable' | 'conflict' | 'timeout';

/** The stable properties of an error code. */
export interface ErrorTraits {
  /** The HTTP status. */
  readonly status: number;
  /** Whether the same call may succeed later. */
  readonly retryable: boolean;
  /** Overrides the exit code that the CLI derives from the status. */
  readonly exit?: ErrorExit;
}

/** The error that Muster throws. Branch on its `code`, because messages can change. */
export class MusterError extends Error {
  /** The stable identifier to branch on. docs/errors.md lists every code. */
  readonly code: string;
  /** The matching HTTP status. */
  readonly status: number;
  /** Whether the same call may succeed later. */
  readonly retryable: boolean;
  /** Additional JSON data. For example, `issues` lists every invalid field. */
  readonly details: Readonly<Record<string, unknown>>;

  constructor(
    code: string,
    traits: ErrorTraits,
    message: string,
    options: { cause?: unknown; details?: Readonly<Record<string, unknown>> | undefined } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'MusterError';
    this.code = code;
    this.status = traits.status;
    this.retryable = traits.retryable;
    this.details = options.details ?? {};
  }

  /** Omits the stack. */
  toJSON(): Record<string, unknown> {
    return { code: this.code, message: this.message, retryable: this.retryable, details: this.details };
  }
}

type Options = { cause?: unknown; details?: Readonly<Record<string, unknown>> };

/** Creates errors of one code. Takes the parameters of the message, then the options. */
export interface ErrorDefinition<A extends readonly unknown[]> {
  (...args: [...A, Options?]): MusterError;
  readonly code: string;
  readonly traits: ErrorTraits;
}

export function defineError<A extends readonly unknown[]>(
  code: string,
  traits: ErrorTraits,
  message: (...args: A) => string,
): ErrorDefinition<A> {
  const make = (...args: [...A, Options?]) => {
    const last = args[args.length - 1];
    const options = args.length > message.length && isOptions(last) ? last : {};
    return new MusterError(code, traits, message(...(args as unknown as A)), options);
  };
  return Object.assign(make, { code, traits });
}

function isOptions(value: unknown): value is Options {
  return typeof value === 'object' && value !== null;
}

/** The codes of all of Muster's own errors. Complete once app/catalog.ts is loaded. */
export const ownErrorCodes = new Set<string>();
