// moldau completion: a script for bash or zsh that completes commands and options. The script is made from the
// definitions of the commands, so that it always matches them. For names, the script calls the command again.
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { Argument, type Command, Option } from 'commander'
import { namesFor } from './arguments/names.ts'

/** The shell does not react while it waits for the cluster. */
const NAMES_LIMIT_MS = 1500

const USE = `
bash: add this line to ~/.bashrc        source <(moldau completion bash)
zsh:  add this line to ~/.zshrc         source <(moldau completion zsh)`

export function define(command: Command): void {
  command
    .addArgument(new Argument('<SHELL>').choices(['bash', 'zsh']))
    .addOption(new Option('--names', 'print the names that fit the words on standard input, one a line').hideHelp())
    .addHelpText('after', USE)
    .action(async (shell: string, { names }: { readonly names?: boolean }) => {
      const program = command.parent as Command
      if (names) await printNames(program)
      else process.stdout.write(shell === 'zsh' ? zshScript(program) : bashScript(program))
    })
}

/** Any failure means no names, because a message would land in the line that is being typed. */
async function printNames(program: Command): Promise<void> {
  const typed = (await text(process.stdin)).split('\n').slice(0, -1)
  const names = await Promise.race([namesFor(program, typed).catch(() => []), pause(NAMES_LIMIT_MS, [])])
  // A connection that is still being made would keep the process running.
  process.stdout.write(names.map(each => `${each}\n`).join(''), () => process.exit(0))
}

interface Level {
  /** The names of the command and its parents, each after a space: ` topic create`. */
  readonly path: string
  readonly words: readonly string[]
}

function levelsOf(command: Command, path = ''): readonly Level[] {
  const below = command.commands.flatMap(each => levelsOf(each, `${path} ${each.name()}`))
  const options = command.options.filter(each => !each.hidden).map(each => each.long ?? each.short ?? '')
  const words = [...command.commands.map(each => each.name()), ...options, '--help']
  return [...below, { path, words }]
}

/** Shell code that sets `offered` to the commands and options that may follow the typed words. Words that continue no
 *  command, such as the value of -b, are skipped. It avoids the names `path` and `words`, which are special in zsh. */
function lookUp(program: Command, typed: string): string {
  const levels = levelsOf(program)
  const cases = levels.map(({ path, words }) => `    "${path}") offered="${words.join(' ')}" ;;`)
  return `  local names="" offered="" word
  for word in ${typed}; do
    case "${levels.map(each => `|${each.path}`).join('')}|" in *"|$names $word|"*) names="$names $word" ;; esac
  done
  case "$names" in
${cases.join('\n')}
  esac`
}

/** This script also runs in bash 3.2, the version that macOS has. Names come from other people, so they are quoted
 *  and never given to compgen, which would run commands in them. */
function bashScript(program: Command): string {
  return `_moldau() {
${lookUp(program, `"\${COMP_WORDS[@]:1:COMP_CWORD-1}"`)}
  local current="\${COMP_WORDS[COMP_CWORD]}" program="\${COMP_WORDS[0]}"
  COMPREPLY=()
  if [[ $current != -* && ( -n $names || \${COMP_WORDS[COMP_CWORD-1]} == --profile ) ]]; then
    type -P "$program" >/dev/null || program=moldau
    while IFS= read -r word; do
      case "$current" in
        \\'*) [[ $word != *\\'* ]] || continue ;;
        \\"*) [[ $word != *[\\"\\$\\\`\\\\!]* ]] || continue ;;
        *) printf -v word %q "$word" ;;
      esac
      COMPREPLY+=("$word")
    done < <(printf '%s\\n' "\${COMP_WORDS[@]:1:COMP_CWORD}" | command "$program" completion bash --names 2>/dev/null)
  fi
  [[ \${#COMPREPLY[@]} -gt 0 ]] || COMPREPLY=($(compgen -W "$offered" -- "$current"))
}
complete -o default -F _moldau moldau
`
}

function zshScript(program: Command): string {
  return `_moldau() {
${lookUp(program, '$words[2,CURRENT-1]')}
  local program=$words[1] found=""
  if [[ ( $words[CURRENT] != -* || $words[CURRENT] == --*=* ) && ( -n $names || $words[CURRENT-1] == --profile ) ]]; then
    whence -p -- $program >/dev/null || program=moldau
    found=$(print -rl -- "\${(@)words[2,CURRENT]}" | command $program completion zsh --names 2>/dev/null)
  fi
  if [[ -n $found ]]; then compadd -- "\${(@f)found}"; else compadd -- $=offered || _files; fi
}
(( $+functions[compdef] )) || { autoload -U compinit && compinit }
compdef _moldau moldau
`
}
