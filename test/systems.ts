// The options of tests that cannot run on every system: `test('...', needsUnix('signals'), async t => ...)`.

export const isWindows = process.platform === 'win32'
export const isLinux = process.platform === 'linux'

/** Skips a test on Windows. `what` names what the test uses and Windows lacks. */
export function needsUnix(what: string): { skip: string | false } {
  return { skip: isWindows && `needs Unix: ${what}` }
}

/** Skips a test on all systems but Linux. */
export function needsLinux(what: string): { skip: string | false } {
  return { skip: !isLinux && `needs Linux: ${what}` }
}
