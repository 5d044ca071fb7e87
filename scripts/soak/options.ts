// Parses the options of the soak tests. After an invalid number, the program prints one line and ends with exit code 2.
// Otherwise the number could become NaN, and the soak would run without a single fault.
import { MoldauError } from '../../protocol/failure.ts'

export function countFrom(name: string, text: string): number {
  const value = text.trim() === '' ? Number.NaN : Number(text)
  if (Number.isSafeInteger(value) && value >= 1) return value
  throw new MoldauError('ERR_CONFIG', `--${name} must be a whole number of at least 1, not '${text}'`)
}

/** Calls `read`. If it throws because of an invalid option, prints one line and ends the program. */
export function readOptions<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    const { code, message } = error as { code?: unknown; message?: string }
    if (code !== 'ERR_CONFIG' && !String(code).startsWith('ERR_PARSE_ARGS')) throw error
    process.stderr.write(`${message}\n`)
    process.exit(2)
  }
}
