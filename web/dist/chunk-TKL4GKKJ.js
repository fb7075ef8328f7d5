import{Ab as n,Ib as e}from"./chunk-5G5HPH4Y.js";var o=6e4,r=({at:t})=>n(e,{at:new Date(t>Date.now()+o?Math.floor(t/o)*o:t).toISOString()});export{r as a};
