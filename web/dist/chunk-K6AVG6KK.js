import{ua as e}from"./chunk-YMAHKKDI.js";import{q as n}from"./chunk-IROEPGGT.js";var o=6e4,r=({at:t})=>n(e,{at:new Date(t>Date.now()+o?Math.floor(t/o)*o:t).toISOString()});export{r as a};
