import{Qb as n,Yb as e}from"./chunk-WXGSYGWB.js";var o=6e4,r=({at:t})=>n(e,{at:new Date(t>Date.now()+o?Math.floor(t/o)*o:t).toISOString()});export{r as a};
