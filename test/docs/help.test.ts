// Help texts have the words that people search for.
import { Command } from 'commander'
import { test } from 'tap'
import { COMMANDS } from '../../clients/commands/index.ts'

function helpOf(command: Command): string {
  let text = ''
  command.configureOutput({ writeOut: part => (text += part) }).outputHelp()
  return [text, ...command.commands.map(helpOf)].join(' ').replace(/\s+/g, ' ')
}

test('the list of commands has the usual words for their tasks', async t => {
  const list = COMMANDS.map(each => each.description.toLowerCase()).join(' ')
  for (const word of ['authentication', 'permissions', 'backup', 'migrate', 'reset offsets', 'undelete'])
    t.match(list, word)
})

test('no help text has another word for them', async t => {
  for (const { name, description, load } of COMMANDS) {
    const command = new Command(name).description(description)
    const { define } = await load()
    define(command)
    t.strictSame(
      helpOf(command).match(/.{0,30}\b(back-ups?|rights|logins?|(?<!certificate )authority)\b/gi),
      null,
      name
    )
  }
})
