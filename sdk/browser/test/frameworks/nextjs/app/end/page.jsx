export default function End() {
  return <h1>moved</h1>;
}
