import{a as o}from"./chunk-UXJUXRHW.js";import"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{o as letEditorsKill};
