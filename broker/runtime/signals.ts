// Signals that ask a process to end. One Ctrl-C can arrive twice: the terminal sends it to the whole process group, and
// a parent such as npm or timeout forwards the signal too. The duplicate must not count as a second Ctrl-C, which would
// end the process without cleaning up.

/** The exit code is 128 plus the number of the signal, as in a shell. */
const EXIT_CODES = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143, SIGBREAK: 149 } as const
/** A signal that arrives within this time after the first signal is treated as a duplicate. */
const COPY_MS = 500

type EndSignal = keyof typeof EXIT_CODES

/** Windows has no SIGTERM. Ctrl-Break and service wrappers send SIGBREAK, and closing the console window sends SIGHUP. */
const WINDOWS_SIGNALS: readonly EndSignal[] = ['SIGBREAK', 'SIGHUP']

export interface SignalSource {
  readonly platform: NodeJS.Platform
  on(name: EndSignal, listener: () => void): unknown
  /** In seconds. */
  uptime(): number
}

/** Calls `listener` when one of these signals arrives, or on Windows one of WINDOWS_SIGNALS. Duplicates of the first
 *  signal are ignored. */
export function onEndSignals(
  source: SignalSource,
  names: readonly EndSignal[],
  listener: (exitCode: number, name: EndSignal) => void
): void {
  let firstMs: number | null = null
  for (const name of new Set([...names, ...(source.platform === 'win32' ? WINDOWS_SIGNALS : [])])) {
    source.on(name, () => {
      if (firstMs !== null && source.uptime() * 1000 - firstMs < COPY_MS) return
      listener(EXIT_CODES[name], name)
      // Read the time after the listener returns, because a duplicate signal is not delivered while the listener runs.
      firstMs ??= source.uptime() * 1000
    })
  }
}
