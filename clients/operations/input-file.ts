// Reads files that are named on the command line.
import { readFileSync } from 'node:fs'
import { MoldauError } from '../../protocol/failure.ts'

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EACCES: 'it may not be read',
  EPERM: 'it may not be read',
  EBUSY: 'another program has locked it',
  EISDIR: 'it is a directory'
}

type Failure = 'ERR_CONFIG' | 'ERR_USAGE'

/** If the file cannot be read, the error message begins with `title`, for example the flag that names the file. */
export function readInputFile(path: string, title: string, failure: Failure = 'ERR_CONFIG'): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    throw unreadableFile(path, title, error, failure)
  }
}

export function unreadableFile(path: string, title: string, cause: unknown, failure: Failure): MoldauError {
  const code = (cause as NodeJS.ErrnoException).code ?? ''
  return new MoldauError(failure, `${title} ${path}: ${REASONS[code] ?? code}`, { cause })
}
