// Writes the files and runs the commands of pages, one page after another in one directory, and fails at the first that does not work.
// Uses the default ports and the host names kafka-1 to kafka-3, so manual.ts starts it in namespaces of its own.
//   node play.ts DIRECTORY PAGE...
import assert from 'node:assert/strict'
import { endAll } from '../../../scripts/kafka/process.ts'
import { blocksOf, commandsOf, fileOf, type ShownCommand } from './blocks.ts'
import { SCENES } from './scenes.ts'
import { READY, withLocalPaths } from './stage.ts'
import { Terminal, withoutClientLog } from './terminal.ts'

/** CI itself runs the set-up, project.ts the installation, and the suite container what the image does.
 *  Accounts and /etc belong to the machine. */
const NOT_HERE = /^(npm ci|npm install|docker|useradd) |\/etc\/moldau|\.tgz /
const STARTS_BROKER = /^(\w+=\S+ )*(npx )?moldau (start|dev)\b|^npm run cluster /
const FOLLOWS_TOPIC = /^moldau consume (?!.*--(exit|to)\b)/
const HAS_EXACT_OUTPUT = /^(README|docs\/building\/(?!queues))/
const HEADINGS = /^[A-Z]+( +[A-Z]+){2,}$/

const [directory = '', ...pages] = process.argv.slice(2)
const terminal = new Terminal(directory)
const words = (text: string): string => text.trim().replace(/ +/g, ' ')
const withoutTimes = (text: string): string => text.replace(/\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-][\d:]+)/g, 'TIME')

async function play(page: string, { line: printed, output }: ShownCommand): Promise<void> {
  const line = withLocalPaths(printed)
  if (STARTS_BROKER.test(line)) {
    await terminal.stop('broker')
    terminal.start('broker', line)
    await terminal.prints('broker', READY)
  } else if (FOLLOWS_TOPIC.test(line)) await terminal.run(line.replace(/ +#.*|$/, ' --exit'))
  else if (line.startsWith('node ') && output.length > 0) await playProgram(line, output)
  else {
    const { code, stdout, stderr } = await terminal.attempt(line, 'a typed password\n')
    const prints = (shown: string): boolean => `${stdout}${stderr}`.split('\n').map(words).includes(words(shown))
    const isShownRefusal = code === 1 && output.length > 0 && output.every(prints)
    assert.ok(code === 0 || isShownRefusal, `${line}\nexit code ${code}\n${stdout}${stderr}`)
    // On other pages, the figures and further tables depend on what the reader has done before.
    for (const shown of HAS_EXACT_OUTPUT.test(page) ? output : output.filter(each => HEADINGS.test(each)).slice(0, 1))
      assert.ok(prints(shown), `${line} does not print "${shown}":\n${stdout}${stderr}`)
  }
}

async function playProgram(line: string, output: readonly string[]): Promise<void> {
  const shown = `${output.join('\n')}\n`
  if (!line.endsWith(' until Ctrl-C')) return assert.equal(withoutTimes(await terminal.run(line)), withoutTimes(shown))
  await terminal.stop('program')
  terminal.start('program', line)
  const printed = await terminal.prints('program', new RegExp(output.at(-1)!.replace(/[^\w ]/g, '\\$&')))
  // A program in a terminal of its own continues during the next commands.
  assert.equal(
    line.includes('# terminal') ? withoutClientLog(printed).slice(0, shown.length) : await terminal.stop('program'),
    shown
  )
}

async function playPage(page: string): Promise<void> {
  const scene = SCENES[page]!
  await scene.prepare(terminal)
  const steps = new Map(Object.entries(scene.before ?? {}))
  for (const block of [...(scene.continues ?? []), ...blocksOf(page)]) {
    const file = fileOf(block)
    if (file !== undefined)
      terminal.write(
        file,
        block.lines.map(line => withLocalPaths(line, directory))
      )
    for (const command of commandsOf(block).filter(each => !NOT_HERE.test(each.line))) {
      for (const [beginning, step] of steps) {
        if (command.line.startsWith(beginning) && steps.delete(beginning)) await step(terminal)
      }
      await play(page, command)
    }
  }
  assert.deepEqual([...steps.keys()], [], 'the page has each command that its scene prepares')
  await scene.after?.(terminal)
  await terminal.stop('program')
}

try {
  for (const page of pages) {
    console.error(`playing ${page}`)
    await playPage(page)
  }
} finally {
  endAll()
}
