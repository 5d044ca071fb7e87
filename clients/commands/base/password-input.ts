// Reads a password from the terminal or from standard input. There is no flag for the password, because other users of
// the machine can see the arguments of a process.
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { decodeText } from '../../../broker/config/sources/file-text.ts'
import { MoldauError } from '../../../protocol/failure.ts'

export async function readPassword(): Promise<string> {
  const password = process.stdin.isTTY ? await askTwice() : await readPiped()
  if (password === '') throw new MoldauError('ERR_USAGE', 'the password is empty')
  if (/[\r\n\0]/.test(password)) throw new MoldauError('ERR_USAGE', 'the password must be one line of text')
  return password
}

/** A wrongly decoded password would be accepted here, and fail at every login. */
async function readPiped(): Promise<string> {
  return decodeText(await buffer(process.stdin), 'the password on standard input').replace(/\r?\n$/, '')
}

async function askTwice(): Promise<string> {
  // readline gets no output stream, so it does not echo the password.
  const terminal = createInterface({ input: process.stdin, terminal: true, historySize: 0 })
  terminal.on('SIGINT', () => {
    terminal.close()
    process.stderr.write('\n')
    process.exit(130)
  })
  const lines = terminal[Symbol.asyncIterator]()
  const ask = async (prompt: string): Promise<string> => {
    process.stderr.write(prompt)
    const { value = '' } = await lines.next()
    process.stderr.write('\n')
    return value
  }
  try {
    const password = await ask('Password: ')
    if (password === '' || password === (await ask('Again: '))) return password
    throw new MoldauError('ERR_USAGE', 'the two passwords differ')
  } finally {
    terminal.close()
  }
}
