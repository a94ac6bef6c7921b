// Shows limited tasks next to a number of ready tasks.

interface Limited {
  readonly limited?: number | undefined;
  readonly limited_is_more?: true | undefined;
}

/** ' (6 limited)', or '' if there are none. */
export const andLimited = ({ limited, limited_is_more }: Limited): string =>
  limited === undefined ? '' : ` (${limited}${limited_is_more === true ? '+' : ''} limited)`;
