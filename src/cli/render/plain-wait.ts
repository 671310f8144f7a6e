/** The leader's words about a task that would wait are those of stored statuses, so they are changed only here. */
export function withPlainWait(text: string): string {
  return text
    .replace(
      /a new task would wait: (volume \S+ is on node \S+, which is [a-z ]+): /,
      "a new task cannot start yet, because $1; ",
    )
    .replace(
      /a new task would wait: (volume \S+) is still in use on (node \S+): waits for task \w+ to stop; if that node is lost for good, start empty with /,
      "the new task will start only after an old task on $2 has stopped using $1; to start with an empty volume if $2 is lost for good, run ",
    )
    .replace(
      /; move the volume with ("[^"]+"), or let the task start there with ("[^"]+")/,
      "; to move the volume, run $1; to let the task start on that node instead, run $2",
    );
}
