import{ib as o,jb as r}from"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{r as findMentions,o as listSegments};
