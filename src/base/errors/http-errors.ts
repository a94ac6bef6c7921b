// HTTP errors that belong to no single feature.
import { defineError } from './muster-error.js';

export const Forbidden = defineError(
  'FORBIDDEN',
  { status: 403, retryable: false },
  (what: string, why: string) => `${what} is not allowed: ${why}. Nothing was done; ask your administrator for access.`,
);
/** The process's own login at the servers lacks a permission. */
export const RoleRequired = defineError(
  'FORBIDDEN',
  { status: 403, retryable: false },
  (call: string, resource: string, next: string) =>
    `${call} needs access to ${resource}, which this login lacks. The call had no effect. Next: ${next}.`,
);
export const UnreadableRequest = defineError(
  'UNREADABLE_REQUEST',
  { status: 400, retryable: false },
  (what: string, why: string) => `${what} cannot be read: ${why}. Nothing was done; correct it and send it again.`,
);
export const RequestTooSlow = defineError(
  'REQUEST_TOO_SLOW',
  { status: 408, retryable: true },
  (what: string, timeoutMs: number) =>
    `${what} did not arrive within ${timeoutMs / 1000} s. The missing part was not processed; send it again.`,
);
export const HeadersTooLarge = defineError(
  'HEADERS_TOO_LARGE',
  { status: 431, retryable: false },
  (limit: number) => `The request headers exceed ${limit} bytes. Nothing was done; send fewer or shorter headers.`,
);
export const RouteNotFound = defineError(
  'ROUTE_NOT_FOUND',
  { status: 404, retryable: false, exit: 'usage' },
  (path: string) => `No route matches ${path}. See /docs or /openapi.json for the available routes.`,
);
export const MethodNotAllowed = defineError(
  'METHOD_NOT_ALLOWED',
  { status: 405, retryable: false },
  (method: string, path: string, allowed: string) =>
    `${method} is not allowed on ${path}; allowed methods: ${allowed}.`,
);
export const UpgradeRequired = defineError(
  'UPGRADE_REQUIRED',
  { status: 426, retryable: false },
  (path: string) => `${path} is a WebSocket endpoint. Nothing was done; send an upgrade request.`,
);
export const UnsupportedMediaType = defineError(
  'UNSUPPORTED_MEDIA_TYPE',
  { status: 415, retryable: false },
  (given: string, wanted: string) => `The body is ${given}, which is not supported. Nothing was done; send ${wanted}.`,
);
export const RateLimited = defineError(
  'RATE_LIMITED',
  { status: 429, retryable: true },
  (limit: number, seconds: number) =>
    `You exceeded the limit of ${limit} requests per minute. Nothing was done; retry in ${seconds} s.`,
);
export const Overloaded = defineError(
  'OVERLOADED',
  { status: 503, retryable: true },
  (what: string, limit: number) =>
    `More than ${limit} ${what} are in progress on this server. Nothing was started; try again in a moment.`,
);
export const BodyMemoryFull = defineError(
  'OVERLOADED',
  { status: 503, retryable: true },
  () => "Other requests are using this server's memory for bodies. Nothing was done; try again in a moment.",
);
export const Internal = defineError(
  'INTERNAL',
  { status: 500, retryable: true },
  (operation: string) =>
    `${operation} failed with an internal error. It may or may not have taken effect; search the log for this request's id.`,
);
