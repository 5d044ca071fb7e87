// The fenced blocks of the README and the manual, and the shell commands in them.
import { readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

export const CLONE = fileURLToPath(new URL('../../..', import.meta.url))

export interface Block {
  readonly language: string
  readonly lines: readonly string[]
}

export interface ShownCommand {
  readonly line: string
  /** The output that the page shows for it. */
  readonly output: readonly string[]
}

const COMMAND =
  /^(\w+=\S+ )*(moldau|npx|npm|node|echo|printf|curl|source|export|docker|kind|helm|kubectl|kafka-[\w-]+) /

export function pages(root = CLONE): string[] {
  const files = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
  return ['README.md', ...files.filter(name => name.endsWith('.md')).map(name => `docs/${name.replaceAll(sep, '/')}`)]
}

/** The README, and the building guides in the order of the index. */
export function readingOrder(): string[] {
  const guides = readFileSync(join(CLONE, 'docs/README.md'), 'utf8').match(/(?<=^- \[.*\]\()building\/[\w-]+\.md/gm)!
  return ['README.md', ...guides.map(guide => `docs/${guide}`)]
}

/** The file that a block stands for, if its first line is a comment with a file name. */
export function fileOf({ language, lines }: Block): string | undefined {
  return language === '' ? undefined : /^(?:\/\/|#) ([\w./-]+\.\w+)(;|$)/.exec(lines[0] ?? '')?.[1]
}

export function blocksOf(page: string): Block[] {
  const text = readFileSync(join(CLONE, page), 'utf8')
  return [...text.matchAll(/^( *)```(\w*)\n(.*?)\n *```/gms)].map(([, indent = '', language = '', body = '']) => ({
    language,
    lines: body.split('\n').map(line => line.slice(indent.length))
  }))
}

/** In a block with prompts, the other lines are output. Without prompts, every line of a block of commands is one. */
export function commandsOf({ language, lines }: Block): ShownCommand[] {
  if (language !== '' && language !== 'sh') return []
  if (!lines.some(line => line.startsWith('$ '))) {
    const isCommands = lines.some(line => COMMAND.test(line))
    return lines.filter(line => isCommands && /^[^#\s]/.test(line)).map(line => ({ line, output: [] }))
  }
  const commands: { line: string; output: string[] }[] = []
  for (const line of lines) {
    if (line.startsWith('$ ')) commands.push({ line: line.slice(2), output: [] })
    else commands.at(-1)?.output.push(line)
  }
  return commands
}
