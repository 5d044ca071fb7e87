// Syncs the segments of the logs that have entries in the previous journal file. One log at a time delays the commits least,
// but all have to be done before the current file is full. So more run at once as the syncs fall behind.

const AT_ONCE_MAX = 8
/** That many run when the syncs are this share of a file behind. */
const LAG_MAX = 0.5

interface Syncing {
  syncSegments(): Promise<unknown>
}

/** `filled` returns the share of the current file that is used. Resolves with false if a log has failed. */
export async function syncPaced(logs: readonly Syncing[], filled: () => number): Promise<boolean> {
  let started = 0
  let ended = 0
  let areSynced = true
  let wake = (): void => {}
  const end = (isSynced: boolean): void => {
    areSynced &&= isSynced
    ended++
    wake()
  }
  while (ended < logs.length) {
    const lag = Math.min(1, Math.max(0, filled() - ended / logs.length) / LAG_MAX)
    const atOnce = 1 + Math.floor(lag * (AT_ONCE_MAX - 1))
    while (started < logs.length && started - ended < atOnce) {
      logs[started++]!.syncSegments().then(
        () => end(true),
        () => end(false)
      )
    }
    await new Promise<void>(resolve => {
      wake = resolve
    })
  }
  return areSynced
}
