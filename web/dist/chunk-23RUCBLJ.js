import{ta as e}from"./chunk-4D3OZI3A.js";import{q as n}from"./chunk-IROEPGGT.js";var o=6e4,r=({at:t})=>n(e,{at:new Date(t>Date.now()+o?Math.floor(t/o)*o:t).toISOString()});export{r as a};
