// Media types, as in a Content-Type.
import { MIMEType } from 'node:util';

/** Undefined if the string is no media type: AMQP does not check the `content_type` of a message. */
export function mediaTypeOf(contentType: string | undefined): MIMEType | undefined {
  try {
    return new MIMEType(contentType ?? '');
  } catch {
    return undefined;
  }
}

/** The charset in `application/json; charset=...`. */
export const charsetOf = (contentType: string | undefined): string | undefined =>
  mediaTypeOf(contentType)?.params.get('charset') ?? undefined;
