// Which systems tell each of several concurrent syncs of a file that a write has failed.

/** From 4.13 on, Linux reports a write error once to each open file. Elsewhere one sync may get the error of another,
 *  which then succeeds although its data is lost. */
export function reportsErrorsToEachOpenFile(platform: string, release: string): boolean {
  const [major = 0, minor = 0] = release.split('.').map(each => Number.parseInt(each, 10))
  return platform === 'linux' && (major > 4 || (major === 4 && minor >= 13))
}
