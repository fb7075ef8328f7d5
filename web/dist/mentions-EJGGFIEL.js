import{lb as o,mb as r}from"./chunk-NAWUPSSB.js";import"./chunk-VCKTUASZ.js";export{r as findMentions,o as listSegments};
