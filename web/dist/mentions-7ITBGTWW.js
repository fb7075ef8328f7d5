import{lb as o,mb as r}from"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{r as findMentions,o as listSegments};
