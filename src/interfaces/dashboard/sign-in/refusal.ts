// Words the API's refusal of credentials for a person. The API's own message advises a program. Pure functions.

/** `message`: of the error UNAUTHENTICATED. A WebSocket's close reason has only its beginning. */
export function refusalText(message: string): string {
  const why = /could not be authenticated: (.*?)(?:\. Send|$)/.exec(message)?.[1] ?? message;
  if (/^the credentials are (not|neither) an API key/.test(why))
    return 'This is not a valid key or token. Copy it again, in full.';
  return `Your key or token was not accepted: ${why}. Sign in with another.`;
}
