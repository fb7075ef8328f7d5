export default function Page() {
  return <h1>old checkout</h1>;
}
