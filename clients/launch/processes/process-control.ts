// How a parent process stops, pauses and resumes a broker process. Unix has signals for that. On Windows every signal
// kills the process at once, so the parent sends a message over the IPC channel instead.
import type { ChildProcess } from 'node:child_process'
import { readSync } from 'node:fs'

export interface ProcessControl {
  /** What the child's standard input must be. */
  readonly stdin: 'ignore' | 'pipe'
  stop(child: ChildProcess): void
  pause(child: ChildProcess): void
  /** Must be called once for each `pause`. */
  resume(child: ChildProcess): void
}

interface ControlMessage {
  readonly control?: 'stop' | 'pause'
}

const bySignals: ProcessControl = {
  stdin: 'ignore',
  stop: child => child.kill('SIGTERM'),
  pause: child => child.kill('SIGSTOP'),
  resume: child => child.kill('SIGCONT')
}

/** A paused child cannot receive messages. It waits for one byte on its standard input. */
export const byMessages: ProcessControl = {
  stdin: 'pipe',
  stop: child => send(child, { control: 'stop' }),
  pause: child => send(child, { control: 'pause' }),
  resume(child) {
    if (child.stdin?.listenerCount('error') === 0) child.stdin.on('error', ignoreEnded)
    child.stdin?.write('\n')
  }
}

export const processControl: ProcessControl = process.platform === 'win32' ? byMessages : bySignals

function send(child: ChildProcess, message: ControlMessage): void {
  child.send(message, ignoreEnded)
}

/** A write fails if the child has just ended. The parent learns of that from the child's 'close' event. */
function ignoreEnded(): void {}

/** The child's side of `byMessages`. */
export function acceptControlMessages(): void {
  process.on('message', ({ control }: ControlMessage) => {
    // Without a listener, the broker has not begun to start, and there is nothing to stop.
    if (control === 'stop' && !process.emit('SIGTERM', 'SIGTERM')) process.exit(0)
    if (control === 'pause') blockUntilResumed()
  })
}

/** Blocks the event loop, so the system keeps the connections open and nothing answers, as after SIGSTOP. */
function blockUntilResumed(): void {
  try {
    readSync(0, Buffer.alloc(1))
  } catch {
    // The parent has ended. The broker continues, notices that, and stops.
  }
}
