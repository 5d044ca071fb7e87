// The cells that the tables of jobs and of dead letters have in common.
import type { Job, JobPlace } from '../../contract/jobs.ts'
import type { Column } from '../components/ui.tsx'
import { Preview } from '../records/preview.tsx'
import { linkTo } from '../state/router.ts'
import { count, NONE } from '../text/format.ts'

export const placeText = ({ topic, partition, offset }: JobPlace): string => `${topic}:${partition} at ${count(offset)}`

export const linkToRecord = ({ topic, partition, offset }: JobPlace): string =>
  linkTo(['topics', topic], { view: 'offset', from: String(offset), partition: String(partition) })

export const RECORD_COLUMNS: readonly Column<JobPlace & Pick<Job, 'record'>>[] = [
  {
    name: 'Key',
    cell: each => (
      <>
        {each.record && (
          <code class="lines">
            <Preview of={each.record.key} />
          </code>
        )}
        <small>
          <a href={linkToRecord(each)}>{placeText(each)}</a>
        </small>
      </>
    )
  },
  {
    name: 'Value',
    cell: ({ record }) =>
      record === null ? (
        <em>not readable</em>
      ) : (
        <code class="lines">
          <Preview of={record.value} />
        </code>
      )
  }
]

export function ErrorText({ text }: { text: string | null }) {
  return text ? <span class="error">{text}</span> : NONE
}
