import{a as o,b as r,c as m}from"./chunk-SMNUIXRV.js";import"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};
