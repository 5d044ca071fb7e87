// The dialog that creates a topic.
import { useState } from 'preact/hooks'
import type { TopicDraft } from '../../contract/contract.ts'
import { Dialog, Field, inputOf, Problem, Terminal, useAction } from '../components/ui.tsx'
import { request } from '../state/api.ts'
import { goTo, linkTo } from '../state/router.ts'
import { commandLine, flag } from '../text/terminal.ts'

export function CreateTopic({ bootstrap, onClose }: { bootstrap: string; onClose: () => void }) {
  const [name, setName] = useState('')
  const [partitions, setPartitions] = useState('')
  const [replicas, setReplicas] = useState('')
  const [retention, setRetention] = useState('')
  const [isCompact, setCompact] = useState(false)
  const { isBusy, error, run } = useAction()
  const settings = {
    ...(isCompact && { 'cleanup.policy': 'compact' }),
    ...(retention !== '' && { 'retention.ms': retention })
  }
  const draft: TopicDraft = {
    name,
    ...(partitions !== '' && { partitions: Number(partitions) }),
    ...(replicas !== '' && { replicas: Number(replicas) }),
    settings
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    void run(async () => {
      await request('POST', 'topics', draft)
      onClose()
      goTo(linkTo(['topics', name]))
    })
  }
  const command = commandLine(bootstrap, ['topic', 'create', name || 'NAME', ...flag('--compact', isCompact)], {
    '-p': partitions,
    '-r': replicas,
    '-s': retention === '' ? '' : `retention.ms=${retention}`
  })
  return (
    <Dialog title="Create a topic" onClose={onClose}>
      <form onSubmit={submit}>
        <Field label="Name">
          <input required autofocus spellcheck={false} value={name} onInput={inputOf(setName)} />
        </Field>
        <div class="fields">
          <Field label="Partitions" hint="How many consumers of a group can share the work">
            <input
              type="number"
              min="1"
              placeholder="the default"
              value={partitions}
              onInput={inputOf(setPartitions)}
            />
          </Field>
          <Field label="Replicas" hint="On how many brokers each record is stored">
            <input type="number" min="1" placeholder="the default" value={replicas} onInput={inputOf(setReplicas)} />
          </Field>
          <Field label="Keep records for" hint="7d, 12h, or -1 without limit">
            <input placeholder="the default" value={retention} onInput={inputOf(setRetention)} />
          </Field>
        </div>
        <label class="check">
          <input type="checkbox" checked={isCompact} onChange={() => setCompact(!isCompact)} />
          Keep the last record of each key (compaction)
        </label>
        {error !== null && <Problem text={error} />}
        <Terminal command={command} />
        <footer>
          <button class="main" disabled={isBusy || name === ''}>
            Create
          </button>
        </footer>
      </form>
    </Dialog>
  )
}
