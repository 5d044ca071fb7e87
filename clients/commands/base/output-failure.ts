// What a command does when its output cannot be written. It still finishes its changes to the cluster, because half of
// them would be worse than a lost line; commands that only print stop by themselves. A closed pipe, as after `head`, is
// a failure only for an export (output.ts). Anything else, such as a full disk, is reported once and makes the exit code 1.
import { fstatSync, writeFileSync } from 'node:fs'
import { getSystemErrorMap } from 'node:util'

/** Windows may report a closed pipe as EOF, and macOS as ENOTCONN. A socket in place of a pipe is reset. */
const CLOSED_PIPE = ['EPIPE', 'EOF', 'ENOTCONN', 'ECONNRESET']

export function handleOutputFailures(): void {
  let hasFailed = false
  // There is no place left to report this failure.
  process.stderr.on('error', () => {})
  process.stdout.on('error', ({ code = '', errno = 0 }: NodeJS.ErrnoException) => {
    if (hasFailed || CLOSED_PIPE.includes(code)) return
    hasFailed = true
    process.stderr.write(`moldau: the output is incomplete: ${getSystemErrorMap().get(errno)?.[1] ?? code}\n`)
  })
  process.on('exit', code => {
    if (hasFailed && code === 0) process.exitCode = 1
  })
  if (isOutputAFile()) process.stdout._write = writeWhole
}

export function isOutputAFile(): boolean {
  try {
    return fstatSync(process.stdout.fd).isFile()
  } catch {
    // Windows has no status for some consoles and pipes.
    return false
  }
}

/** Node.js does not notice when a file takes only a part of a write, as the last write before a full disk does. */
function writeWhole(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error) => void): void {
  let failure: Error | undefined
  try {
    writeFileSync(process.stdout.fd, chunk)
  } catch (error) {
    failure = error as Error
  }
  done(failure)
}
