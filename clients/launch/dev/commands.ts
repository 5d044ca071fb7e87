// Commands that can be typed while a local cluster runs.

export type Verb = 'kill' | 'stop' | 'start' | 'pause' | 'resume'
export type Command =
  | { readonly verb: Verb; readonly target: number | 'controller' }
  | { readonly verb: 'status' | 'help' | 'quit' | 'nothing' }
  | { readonly verb: 'unknown'; readonly text: string }

const VERBS: Readonly<Record<string, Verb>> = {
  kill: 'kill',
  k: 'kill',
  stop: 'stop',
  start: 'start',
  s: 'start',
  pause: 'pause',
  p: 'pause',
  resume: 'resume',
  r: 'resume'
}
const WORDS: Readonly<Record<string, 'status' | 'help' | 'quit'>> = {
  status: 'status',
  help: 'help',
  h: 'help',
  '?': 'help',
  quit: 'quit',
  q: 'quit',
  exit: 'quit'
}

export const HELP = `  kill 2    (k2)  kill node 2 immediately, as a crash would
  start 2   (s2)  start node 2 again
  stop 2          shut down node 2 gracefully
  pause 2   (p2)  pause node 2: it keeps its connections and does not respond
  resume 2  (r2)  let node 2 continue
  status          nodes, controller, leaders
  quit            stop all nodes, like Ctrl-C
Instead of a number: controller, the node that leads the metadata quorum.`

export function parseCommand(line: string): Command {
  const text = line.trim().toLowerCase()
  if (text === '') return { verb: 'nothing' }
  if (Object.hasOwn(WORDS, text)) return { verb: WORDS[text] as 'status' | 'help' | 'quit' }
  const match = /^([a-z]+)\s*(\d+|\bcontroller)$/.exec(text)
  const verb = match !== null && Object.hasOwn(VERBS, match[1]!) ? VERBS[match[1] as string] : undefined
  if (match === null || verb === undefined) return { verb: 'unknown', text: line.trim() }
  return { verb, target: match[2] === 'controller' ? 'controller' : Number(match[2]) }
}
