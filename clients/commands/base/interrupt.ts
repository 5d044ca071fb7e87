// The first Ctrl-C or SIGTERM lets a command finish its requests and print its result. A second signal ends the command
// at once.
import { onEndSignals } from '../../../broker/runtime/signals.ts'

export interface Interrupt {
  readonly signal: AbortSignal
  /** Null if there was no signal. */
  readonly exitCode: number | null
}

export function interrupts(): Interrupt {
  const controller = new AbortController()
  let exitCode: number | null = null
  onEndSignals(process, ['SIGINT', 'SIGTERM'], code => {
    if (exitCode !== null) process.exit(code)
    exitCode = code
    controller.abort()
  })
  return {
    signal: controller.signal,
    get exitCode() {
      return exitCode
    }
  }
}
