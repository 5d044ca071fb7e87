// A finding of a check, with its advice, its links and its consequences.
import type { Finding } from '../../contract/contract.ts'
import { linkTo } from '../state/router.ts'
import { capital, plural, withLocalTimes } from '../text/format.ts'

export function FindingNotice({ finding, consequences = [] }: { finding: Finding; consequences?: readonly Finding[] }) {
  const { level, text, advice } = finding
  // What makes requests fail is shown without a click.
  const hasProblem = consequences.some(each => each.level === 'problem')
  return (
    <div class={`notice ${hasProblem ? 'problem' : level}${consequences.length > 0 ? ' cause' : ''}`}>
      <strong>{capital(withLocalTimes(text))}</strong>
      {advice && <Advice text={advice} />}
      <Links finding={finding} />
      {consequences.length > 0 && (
        <details open={hasProblem}>
          <summary>{plural(consequences.length, 'consequence')}</summary>
          <ul>
            {consequences.map(each => (
              <li>
                {capital(withLocalTimes(each.text))}
                <Links finding={each} />
              </li>
            ))}
          </ul>
        </details>
      )}
    </div>
  )
}

function Links({ finding: { links = [] } }: { finding: Finding }) {
  if (links.length === 0) return null
  return (
    <div class="links">
      {links.map(each => (
        <a href={linkTo(each.path)}>{each.text}</a>
      ))}
    </div>
  )
}

/** Makes a sentence of each step. A command stays as it is, because it may contain any name. */
function Advice({ text }: { text: string }) {
  // A quote inside a command begins a word, as in 'moldau group seek 'a b' --to end'.
  const parts = text.split(/'(moldau (?:[^']|(?<=[ :=])'[^']*')*)'/)
  const [before = '', ...rest] = parts.length > 1 ? parts : text.split(/(moldau .*)$/s)
  const sentences = (part: string): string => part.replace(/; (.)/g, (_, first: string) => `. ${first.toUpperCase()}`)
  return (
    <span>
      {capital(sentences(before))}
      {rest.map((each, index) => (index % 2 === 0 ? <code>{each}</code> : sentences(each)))}
      {rest.at(-1) !== '' && '.'}
    </span>
  )
}

/** For a dialog that deletes a queue or its topic. The lag counts offsets, so it is an upper bound. */
export function DiscardedJobs({ group, lag }: { group: string; lag: number | null }) {
  if (lag === 0) return null
  const jobs = lag === null ? 'any unfinished jobs' : `up to ${plural(lag, 'unfinished job')}`
  return (
    <FindingNotice
      finding={{ level: 'warning', text: `this discards ${jobs} of queue ${group}, without dead letters` }}
    />
  )
}
