// Questions to topoctl. What it refuses is an Error with its sentence.
async function answer_of(response) {
  const json = await response.json().catch(() => ({why: 'topoctl is not responding'}));
  if (!response.ok) throw new Error(json.why);
  return json;
}

export async function get(question, values) {
  const words = Object.entries(values).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
  return answer_of(await fetch(`/api/${question}?${words.join('&')}`));
}

// Only if topoctl was started with --write.
export async function change(what, values) {
  return answer_of(await fetch(`/api/${what}`, {method: 'POST', body: JSON.stringify(values)}));
}
