// Help texts and setting descriptions have the words that people search for.
import type { Command } from 'commander'
import { test } from 'tap'
import { settingsAsText } from '../../broker/config/listing.ts'
import { addCommands, COMMANDS } from '../../clients/commands/index.ts'
import { config, program } from '../../clients/program.ts'
import { nonstandardInHelp } from './terms.ts'

// Shell completion is the one command for which all definitions are loaded.
await addCommands(program, config, 'completion')

function allCommands(parent: Command = program): Command[] {
  return parent.commands.flatMap(command => [command, ...allCommands(command)])
}

function helpOf(command: Command): string {
  let text = ''
  command.configureOutput({ writeOut: part => (text += part) }).outputHelp()
  return text
}

test('the list of commands has the usual words for their tasks', async t => {
  const list = COMMANDS.map(each => each.description.toLowerCase()).join(' ')
  for (const word of ['authentication', 'permissions', 'backup', 'migrate', 'reset offsets', 'undelete'])
    t.match(list, word)
})

test('help texts use standard terms', async t => {
  for (const command of allCommands()) t.strictSame(nonstandardInHelp(helpOf(command)), [], command.name())
})

test('setting descriptions use standard terms', async t => {
  t.strictSame(nonstandardInHelp(settingsAsText()), [])
})

test('the check finds words, but not names', async t => {
  t.strictSame(nonstandardInHelp('--take-over moldau.log.give.up.damaged in sync, or synced.'), ['synced -> fsync'])
})
