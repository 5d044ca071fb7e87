// nc, as health checks use it: tests whether a TCP port is open (-z), or sends standard input and prints the response.
import { once } from 'node:events'
import { connect } from 'node:net'
import { parseArgs } from 'node:util'
import { note } from '../commands/base/print.ts'
import { refuse } from './flags.ts'

const OPTIONS = {
  z: { type: 'boolean' },
  v: { type: 'boolean' },
  n: { type: 'boolean' },
  N: { type: 'boolean' },
  4: { type: 'boolean' },
  6: { type: 'boolean' },
  w: { type: 'string' }
} as const
const USAGE = 'write nc [-zvnN46] [-w SECONDS] HOST PORT'

function parsed(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true })
  } catch {
    return refuse(USAGE)
  }
}

export async function run(args: readonly string[]): Promise<void> {
  const { values, positionals } = parsed(args)
  const [host = '', port = ''] = positionals
  const seconds = Number.parseFloat(values.w ?? '0')
  const isPort = /^\d+$/.test(port) && Number(port) >= 1 && Number(port) <= 65_535
  if (positionals.length !== 2 || !isPort || !(seconds >= 0)) refuse(USAGE)
  const family = values[4] ? 4 : values[6] ? 6 : 0
  const socket = connect({ host, port: Number(port), family, timeout: seconds * 1000 })
  socket.on('timeout', () => socket.destroy(socket.connecting ? new Error('Connection timed out') : undefined))
  try {
    await once(socket, 'connect')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const why = code === 'ECONNREFUSED' ? 'Connection refused' : message
    if (values.v) note(`nc: connect to ${host} port ${port} (tcp) failed: ${why}`)
    process.exitCode = 1
    return
  }
  if (values.v) note(`Connection to ${host} ${port} port [tcp/*] succeeded!`)
  if (!values.z) {
    process.stdin.pipe(socket).pipe(process.stdout)
    // A reset by the server ends the exchange like a close.
    await once(socket, 'close').catch(() => {})
    process.stdin.destroy()
  }
  socket.destroy()
}
