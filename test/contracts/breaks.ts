// The intended changes of the surface since the latest release, by the name under which the changelog gives their upgrade step.
export const BREAKS: Readonly<Record<string, RegExp>> = {
  MUSTER_DEFAULTS: /settings, MUSTER_DEFAULTS is gone/,
  'emit=True': /MusterDurability.__init__, parameters, emit, default/,
};
