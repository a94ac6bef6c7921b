// How large the headers of a request may be.
import { maxHeaderSize } from 'node:http';
import type { Config } from '../../base/process/config.js';

/** Enough for a user with several hundred groups. */
export const MAX_TOKEN_CHARACTERS = 49_152;

/** Node's limit, and room for a token if tokens are accepted. */
export const maxHeaderBytes = ({ MUSTER_OIDC_ISSUER }: Config): number =>
  maxHeaderSize + (MUSTER_OIDC_ISSUER === undefined ? 0 : MAX_TOKEN_CHARACTERS);
