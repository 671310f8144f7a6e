/** Older versions of tsctl read the leader's words about a task that would wait, so they are changed only here. */
export function withPlainWait(text: string): string {
  return text
    .replace(
      /a new task would wait: (volume \S+ is on node \S+, which is [a-z ]+): /,
      "a new task cannot start yet, because $1; ",
    )
    .replace(
      /; move the volume with ("[^"]+"), or let the task start there with ("[^"]+")/,
      "; to move the volume, run $1; to let the task start on that node instead, run $2",
    );
}
