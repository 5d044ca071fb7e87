// Runs `moldau` as if its three streams were a terminal. They stay pipes, so this works on every system.
import { CLI, NodeProgram } from '../../harness/processes.ts'

const HOOK = `data:text/javascript,${encodeURIComponent(
  'process.stdin.isTTY = process.stdout.isTTY = process.stderr.isTTY = true'
)}`

/** `preload` is further code that runs before the command. */
export function startOnTerminal(args: readonly string[], env: NodeJS.ProcessEnv, preload = ''): NodeProgram {
  const hook = HOOK + encodeURIComponent(`\n${preload}`)
  return new NodeProgram(['--import', hook, CLI, ...args], { env: { PATH: process.env.PATH, NO_COLOR: '1', ...env } })
}
