import{l as e}from"./chunk-3RWYWGV3.js";import{a as n}from"./chunk-2LBCWPRM.js";var o=6e4,r=({at:t})=>n(e,{at:new Date(t>Date.now()+o?Math.floor(t/o)*o:t).toISOString()});export{r as a};
